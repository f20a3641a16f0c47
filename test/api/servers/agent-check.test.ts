// The answers to HAProxy's agent-check.

import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test, vi } from 'vitest';
import { AgentCheck, TAKEOVER_DELAY_MS } from '../../../src/api/servers/agent-check.ts';
import { hostOf, type NodeView, portOf } from '../../../src/quorum/index.ts';
import { fakeAgent } from '../../support/fakes/fake-agent.ts';
import type { FakeLease } from '../../support/fakes/fake-view.ts';
import { heldLease, leasedView, memberView } from '../../support/fakes/fake-view.ts';
import { ManualTime } from '../../support/fakes/manual-time.ts';

/** `ask` sends what HAProxy's `agent-send` would, and returns the answer. */
async function startCheck(lease: FakeLease, view: Partial<NodeView> = {}) {
  const time = new ManualTime();
  const agent = fakeAgent({
    view: { ...leasedView(lease), ...view },
    handle: { nowMs: time.nowMs, bootMs: time.bootMs },
  });
  const check = new AgentCheck(agent);
  onTestFinished(() => check.close());
  const address = await check.listen({ host: '127.0.0.1', port: 0 });
  const ask = (word = ''): Promise<string> => {
    const socket = connect(portOf(address), hostOf(address));
    // HAProxy also keeps its side of the connection open.
    socket.write(word);
    return text(socket);
  };
  return { time, ask, events: agent.events };
}

test('a quorate host is up, and a drained one gets no new requests', async () => {
  const drained = memberView('n1', {
    drained: { by: 'anna on n1', version: 1, sinceS: 0, value: '' },
  });
  expect(await (await startCheck(heldLease())).ask()).toBe('ready up 100%\n');
  expect(await (await startCheck(heldLease(), { member: () => drained })).ask()).toBe('up drain\n');
});

test.each([
  [null, 100],
  [0, 100],
  [35, 65],
  [250, 10],
])(
  'with `load`, a load of %s gives a weight of %s percent, even without a majority',
  async (load, weight) => {
    const { ask } = await startCheck(heldLease({ remainingMs: 0 }), {
      member: () => memberView('n1', { load }),
    });
    expect(await ask('load')).toBe(`ready up ${weight}%\n`);
  },
);

test('a host without a quorum is down for the other requests', async () => {
  const { ask } = await startCheck(heldLease({ remainingMs: 0, leader: null }));
  expect(await ask()).toBe('down #no-quorum\n');
  expect(await ask('leader')).toBe('down #no-quorum\n');
});

test('with `leader` only the leader is up, and never two hosts at once', async () => {
  const lease = heldLease({ leader: { name: 'n2', token: 4, isSelf: false } });
  const { ask, time } = await startCheck(lease);
  expect(await ask('leader')).toBe('down #not-the-leader\n');
  expect(await ask()).toBe('ready up 100%\n');
  lease.leader = { name: 'n1', token: 5, isSelf: true };
  expect(await ask('leader\n')).toBe('down #not-the-leader\n');
  time.pass(TAKEOVER_DELAY_MS);
  expect(await ask('leader')).toBe('ready up 100%\n');
  // The token has changed, so another host may have led in between.
  lease.leader = { name: 'n1', token: 7, isSelf: true };
  expect(await ask('leader')).toBe('down #not-the-leader\n');
});

test('with `lock NAME` only the holder is up, and an unknown request gets `down`', async () => {
  const held = [{ lock: 'db', slot: 1, token: 41, request: 1, mustEnd: false }];
  const { ask, time } = await startCheck(heldLease(), { held: () => held });
  expect(await ask('lock db')).toBe('down #lock-not-held\n');
  time.pass(TAKEOVER_DELAY_MS);
  expect(await ask('lock db')).toBe('ready up 100%\n');
  expect(await ask('lock d')).toBe('down #lock-not-held\n');
  expect(await ask('db')).toBe('down #unknown-agent-send\n');
  held[0]!.mustEnd = true;
  expect(await ask('lock db')).toBe('down #lock-not-held\n');
});

// Every other host says `down`, so the service was offline for as long as the drain waited for a job.
test('a drained host gets the requests for a lock until that lock moves', async () => {
  const held = [{ lock: 'db', slot: 1, token: 41, request: 1, mustEnd: false }];
  const drained = memberView('n1', {
    drained: { by: 'anna on n1', version: 1, sinceS: 0, value: '' },
  });
  const { ask, time } = await startCheck(heldLease(), { held: () => held, member: () => drained });
  await ask('lock db');
  time.pass(TAKEOVER_DELAY_MS);
  expect(await ask('lock db')).toBe('ready up 100%\n');
  expect(await ask()).toBe('up drain\n');
  held[0]!.mustEnd = true;
  expect(await ask('lock db')).toBe('down #lock-not-held\n');
});

test("a mass failure doesn't make it go through its locks once per host", async () => {
  const held = vi.fn(() => []);
  const { events } = await startCheck(heldLease(), { held });
  for (let i = 0; i < 999; i++) {
    events.append({ type: 'member-suspect', member: `g${i}`, reason: '' });
  }
  events.append({ type: 'lock-acquired', member: 'n1', reason: '' });
  expect(held).toHaveBeenCalledOnce();
});
