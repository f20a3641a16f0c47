// The values that the hosts of a standby service tell each other, without a network.

import { expect, test } from 'vitest';
import type { RequestOn } from '../../src/agent/peers/channels.ts';
import { StandbyValues } from '../../src/agent/standby/standby-values.ts';
import { type Address, at, type MemberView, type NodeView } from '../../src/core/index.ts';
import { memberView } from '../support/fake-agent.ts';

type Message = RequestOn<'standby'>;

/** Hosts that all have the service, except `other`. */
function cluster(...names: readonly string[]) {
  const members = [...names, 'other'].map((name) => memberView(name, { isSelf: false }));
  const hearing = new Map<Address, (message: Message) => void>();
  const sent: string[] = [];
  const time = { nowMs: 0 };
  const hosts = names.map((name) => {
    const own = members.find((one) => one.name === name)!;
    const seen = (): MemberView[] => members.map((one) => ({ ...one, isSelf: one === own }));
    const view = (): NodeView => ({ ...own, members: seen, record: { version: 9 } }) as unknown as NodeView;
    const messages = {
      respond: (_: 'standby', hear: (message: Message, reply: () => void) => void) =>
        hearing.set(own.address, (one) => hear(one, () => {})),
      request: (_: 'standby', to: Address, message: Message) => {
        sent.push(members.find(({ address }) => address === to)!.name);
        hearing.get(to)?.(message);
      },
    };
    const hasService = (id: string): boolean => id !== members.at(-1)!.id;
    return new StandbyValues({ view, messages: messages as never, clock: { nowMs: () => at(time.nowMs) }, hasService });
  });
  const fail = (name: string): void =>
    void members.splice(
      members.findIndex((one) => one.name === name),
      1,
      { ...memberView(name), state: 'failed' },
    );
  return { hosts, hearing, members, sent, fail, time };
}

const valuesOf = (values: StandbyValues): unknown => values.read('main').map(({ host, state, value }) => [host, state, value]);

test('values reach the hosts with the service, and stay when their host fails', () => {
  const { hosts, sent, fail } = cluster('n1', 'n2', 'n3');
  const [one, two, three] = hosts as [StandbyValues, StandbyValues, StandbyValues];
  one.tell('main', 'a');
  two.tell('main', 'b');
  expect(new Set(sent)).toEqual(new Set(['n1', 'n2', 'n3']));
  expect(valuesOf(three)).toEqual([
    ['n1', 'alive', 'a'],
    ['n2', 'alive', 'b'],
    ['n3', 'alive', null],
  ]);
  fail('n1');
  sent.length = 0;
  three.tell('main', 'c');
  expect([sent, valuesOf(two)]).toEqual([
    ['n2'],
    [
      ['n1', 'failed', 'a'],
      ['n2', 'alive', 'b'],
      ['n3', 'alive', 'c'],
    ],
  ]);
});

test('a value has the age of its last repetition', () => {
  const { hosts, time } = cluster('n1', 'n2', 'n3');
  for (const host of hosts.slice(0, 2)) host.tell('main', 'a');
  time.nowMs = 20_000;
  hosts[1]!.tell('main', 'a');
  time.nowMs = 21_000;
  expect(hosts[1]!.read('main').map(({ ageMs }) => ageMs)).toEqual([21_000, 1000, null]);
});

test('strangers cannot fill the memory', () => {
  const { hosts, hearing, members } = cluster('n1', 'n2');
  const [{ address }, by] = members as [MemberView, MemberView];
  const message = { by: by.id, service: 'main', value: 'x' };
  for (let i = 0; i < 100; i++) hearing.get(address)!({ ...message, service: `s${i}` });
  const known = Array.from({ length: 100 }, (_, i) => hosts[0]!.read(`s${i}`).some(({ value }) => value !== null));
  expect(known.filter(Boolean).length).toBeLessThan(20);
  hearing.get(address)!({ ...message, by: memberView('stranger').id, service: 's0', value: 'forged' });
  expect(hosts[0]!.read('s0').map(({ value }) => value)).not.toContain('forged');
});
