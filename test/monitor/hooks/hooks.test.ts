// Hooks and alerts. The gossip, the clock and the commands are simulated. These hosts don't vote,
// so they don't test their hooks. pager/ covers that.

import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import type { ShortCommandResult } from '../../../src/agent/checks/short-command.ts';
import { Alerts } from '../../../src/monitor/hooks/alerts.ts';
import type { HookOptions } from '../../../src/monitor/hooks/hook-settings.ts';
import { Hooks } from '../../../src/monitor/hooks/hooks.ts';
import { ResultFile } from '../../../src/monitor/hooks/result-file.ts';
import { FakePeers } from '../../support/fakes/fake-peers.ts';
import { reachableFrom } from '../../support/reachable.ts';

const hook = (command: string, event: HookOptions['events'][number] = 'alert'): HookOptions => ({
  events: [event],
  command,
  timeoutMs: 30_000,
});

function cluster(...settings: readonly HookOptions[]) {
  const peers = new FakePeers('n1', 'n2', 'n3');
  const { time } = peers;
  const inbox: string[] = [];
  const broken = new Set<string>();
  const hosts = peers.members.map(({ name }) => {
    const context = { view: () => peers.viewOf(name), after: time.after, clock: time };
    const run = async (command = '', text = ''): Promise<ShortCommandResult> => {
      if (command === 'hang') await new Promise(() => {});
      const works = command === 'mail' && !broken.has(name);
      if (works) inbox.push(text);
      return { kind: works ? 'done' : 'failed', reason: '', output: 'SECRET', isOutputCut: false };
    };
    const hooks = new Hooks(settings, {
      ...context,
      logger: { info: () => {}, warn: () => {} },
      socketPath: () => '',
      start: (argv, { env }) => ({ ended: run(argv[2], env.QUORATE_TEXT), kill: () => {} }),
    });
    const file = new ResultFile(null);
    return {
      hooks,
      alerts: new Alerts({ ...context, hooks, file, command: peers.commandOf(name) }),
    };
  });
  /** Lets time pass while every host sees these problems. */
  const pass = async (minutes: number, ...codes: readonly string[]): Promise<void> => {
    const all = codes.map((code) => ({ code, host: null, message: code, hint: 'fix it' }));
    for (let ms = 0; ms < minutes * 60_000; ms += 8000) {
      for (const { alerts } of hosts) {
        alerts.update({
          nowMs: time.nowMs(),
          problems: all,
          beganAtMsOf: () => time.nowMs(),
          lasting: new Set(all),
          incidents: [],
          hasMajority: true,
          silentHosts: [],
          restartingHosts: () => [],
          services: [],
          setAside: '',
          isVoter: false,
        });
      }
      await setImmediate();
      time.pass(8000);
    }
  };
  const subjects = () =>
    inbox.map((text) =>
      text.replace(/\n(?:.*\n)*Seen from (\S+).*/, ', says $1').replace(/ from .* UTC/, ''),
    );
  return { peers, hosts, inbox, broken, pass, subjects };
}

test('three hosts send each new list once', async () => {
  const { pass, subjects } = cluster(hook('mail'));
  for (const codes of [['a'], ['a', 'b'], ['a'], []]) await pass(2, ...codes);
  expect(subjects()).toEqual([
    'a, says n1',
    'a (and 1 more), says n1',
    'a, says n1',
    'All is well. Earlier, for 6m: a, says n1',
  ]);
});

test('a problem is repeated every four hours, but an all-clear is not', async () => {
  const { pass, subjects } = cluster(hook('mail'));
  await pass(9 * 60, 'a');
  await pass(9 * 60);
  expect(subjects()).toEqual([
    ...Array(3).fill('a, says n1'),
    'All is well. Earlier, for 9h: a, says n1',
  ]);
});

test('if the command fails, the next host sends the list', async () => {
  const { pass, subjects, broken } = cluster(hook('mail'));
  broken.add('n1');
  await pass(1, 'a');
  expect(subjects()).toEqual(['a, says n2']);
});

test('a problem that came and went during a long mail outage is still named', async () => {
  const { pass, subjects, broken } = cluster(hook('mail'));
  broken.add('n1').add('n2').add('n3');
  await pass(5, 'a');
  await pass(120);
  broken.delete('n1');
  await pass(15);
  expect(subjects()).toEqual(['All is well. Earlier, for 5m: a, says n1']);
});

test('a corrected hook is told what the broken one missed', async () => {
  const { pass, hosts, subjects } = cluster(hook('mial SECRET'));
  await pass(5, 'a');
  expect(hosts[0]!.alerts.problems()).toHaveLength(1);
  expect(JSON.stringify(hosts[0]!.alerts.problems())).not.toContain('SECRET');
  for (const { hooks } of hosts) hooks.replace([hook('mail')]);
  await pass(2);
  expect(subjects()).toEqual(['All is well. Earlier, for 5m: a, says n1']);
});

test('a reconnected hook waits for a cut-off hook, but not for others', async () => {
  for (const [first, count] of [
    ['cut-off', 0],
    ['member-suspect', 1],
  ] as const) {
    const { pass, hosts, inbox } = cluster(hook('hang', first), hook('mail', 'reconnected'));
    for (const type of [first, 'reconnected'] as const) {
      hosts[0]!.hooks.handleEvent({ id: 1, occurredAt: '', type, member: 'n1', reason: '' });
    }
    await pass(1);
    expect(inbox).toHaveLength(count);
  }
});

test('a hook for an event runs on its own host, and is a problem while it fails', async () => {
  const { pass, hosts, inbox, broken } = cluster(hook('mail', 'quorate'));
  const { hooks } = hosts[1]!;
  const countsAfterEvent = async (): Promise<number[]> => {
    hooks.handleEvent({ id: 1, occurredAt: '', type: 'quorate', member: 'n2', reason: '' });
    await pass(5);
    return [inbox.length, hooks.problems().length];
  };
  broken.add('n2');
  expect(await countsAfterEvent()).toEqual([0, 1]);
  broken.clear();
  expect(await countsAfterEvent()).toEqual([1, 0]);
});

test("another host's text cannot add a header to an email", async () => {
  const { pass, subjects } = cluster(hook('mail'));
  await pass(1, 'a\r\nBcc: eve');
  expect(subjects()).toEqual(['a Bcc: eve, says n1']);
});

test("one hook's backlog after a mass failure doesn't cost another hook its event", () => {
  const { hosts, inbox } = cluster(hook('hang', 'member-suspect'), hook('mail', 'fenced'));
  const { hooks } = hosts[0]!;
  const event = { id: 1, occurredAt: '', member: 'n1', reason: '' };
  for (let i = 0; i < 5000; i++) hooks.handleEvent({ ...event, type: 'member-suspect' });
  hooks.handleEvent({ ...event, type: 'fenced' });
  expect(inbox).toHaveLength(1);
  expect(hooks.problems()).toMatchObject([{ subject: 'member-suspect' }]);
});

test('a hook that a reload has removed leaves nothing behind', async () => {
  const { hooks } = cluster(hook('mail', 'fenced')).hosts[0]!;
  hooks.handleEvent({ id: 1, occurredAt: '', type: 'fenced', member: 'n1', reason: '' });
  hooks.replace([]);
  await setImmediate();
  expect(reachableFrom(hooks).get('mail')).toBeUndefined();
});

test('it is a problem if only one host has any hook for alerts', async () => {
  const { pass, hosts, peers } = cluster();
  peers.commandOf('n2')({ kind: 'set-values', changes: { key: '1' } }, () => {});
  const counts = () => hosts.map(({ alerts }) => alerts.problems().length);
  hosts[0]!.hooks.replace([hook('mail')]);
  await pass(1);
  expect(counts()).toEqual([1, 0, 0]);
  hosts[1]!.hooks.replace([hook('hang')]);
  await pass(1);
  expect(counts()).toEqual([0, 0, 0]);
});
