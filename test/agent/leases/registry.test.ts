// Leases for clients on this host, and how their end is confirmed, with simulated clocks.

import { spawnSync } from 'node:child_process';
import { describe, expect, test, vi } from 'vitest';
import type { NewEvent } from '../../../src/agent/events/event-log.ts';
import { LeaseRegistry, type LeaseRequest } from '../../../src/agent/leases/registry.ts';
import type { StartGate } from '../../../src/agent/leases/start-gate.ts';
import type { LeaseMessageJson } from '../../../src/api-types.ts';
import { ownProcessId } from '../../../src/base/process-id.ts';
import type { Period } from '../../../src/jobs/period.ts';
import { PeriodicJobs } from '../../../src/jobs/periodic-jobs.ts';
import {
  address,
  type ClusterEntry,
  type Command,
  type CommandResult,
  FIRST_PROGRAM_REQUEST,
  LEADER_REQUEST,
  type LockView,
  type NodeView,
} from '../../../src/quorum/index.ts';
import { entryAbout } from '../../support/data/cluster-states.ts';
import { fakeAgent } from '../../support/fakes/fake-agent.ts';
import type { FakeLease } from '../../support/fakes/fake-view.ts';
import { heldLease, holderView, leasedView, lockView } from '../../support/fakes/fake-view.ts';
import { ManualTime } from '../../support/fakes/manual-time.ts';

// The timings are those of the lan profile: T_lease 3000, T_stop 1000 and T_lag 250 ms.
const SESSION = 1_790_000_000_000;
const LOCK = {
  name: 'a',
  slots: 1,
  priority: 0,
  gate: null,
  overrun: 'kill',
  graceMs: 10_000,
} as const;
/** This host holds LOCK. */
const held = () => [{ request: 1, lock: 'a', slot: 1, token: 5, mustEnd: false }];

function setup(leaseOverrides: Partial<FakeLease> = {}, viewOverrides: Partial<NodeView> = {}) {
  const time = new ManualTime();
  const lease = heldLease({ remainingMs: 2700, ...leaseOverrides });
  const { view } = fakeAgent({
    view: Object.defineProperties(
      leasedView(lease),
      Object.getOwnPropertyDescriptors(viewOverrides),
    ),
  });
  let drawn = 0;
  const commands: Command[] = [];
  /** One callback per command, which completes it. */
  const answers: (() => void)[] = [];
  /** The real core may call back into the registry before a command returns. */
  const core = {
    onCommand: (_command: Command): void => {},
    refusal: null as CommandResult | null,
  };
  const command = (submitted: Command, done: (result: CommandResult) => void): void => {
    if (core.refusal !== null) return done(core.refusal);
    commands.push(submitted);
    answers.push(() => done({ kind: 'done' }));
    core.onCommand(submitted);
  };
  const events: NewEvent[] = [];
  const drawId = (): string => `c${++drawn}`;
  const context = { clock: time, view: () => view, command, after: time.after };
  const leases = new LeaseRegistry({ ...context, drawId, emit: (event) => events.push(event) });
  const jobs = new PeriodicJobs({
    ...context,
    emit: (event) => events.push(event),
    compareClock: () => null,
    isReleasingJob: () => false,
  });
  /** With `period`, the client wants to run a periodic job. */
  const open = ({ period, ...request }: Partial<LeaseRequest & { period: Period }> = {}) => {
    const messages: LeaseMessageJson[] = [];
    const connection = leases.open({
      scope: 'quorate',
      reportsEnd: true,
      resume: null,
      send: (message) => messages.push(message),
      ...request,
      ...(period && { lock: { ...LOCK, gate: jobs.gateFor(LOCK.name, period) } }),
    });
    if (connection === null) throw new Error('there was no room');
    return { messages, types: () => messages.map(({ type }) => type), ...connection };
  };
  const stop = (stopMs = 1000) => {
    const outcomes: boolean[] = [];
    leases.stop({ sessionNumber: lease.sessionNumber, stopMs }, (areDead) =>
      outcomes.push(areDead),
    );
    return outcomes;
  };
  /** Lets time pass while these clients keep renewing their leases. */
  const keepRenewing = (ms: number, ...clients: readonly { readonly client: string }[]): void => {
    for (let leftMs = ms; leftMs > 0; leftMs -= 500) {
      for (const { client } of clients) leases.renew(client);
      time.pass(Math.min(500, leftMs));
    }
  };
  /** Changes the agent's own lease, and lets the registry notice. */
  const change = (next: Partial<FakeLease>): void => {
    Object.assign(lease, next);
    leases.reevaluate();
  };
  return { change, time, lease, leases, commands, answers, core, events, open, stop, keepRenewing };
}

test("a resume that is refused still ends the client's earlier stream", () => {
  const { open, core, leases } = setup();
  // The client may not ask for the lock at first, so nobody checks its number of slots yet.
  let mayHold = false;
  let isEnded = false;
  const request = { scope: 'lock', lock: LOCK, mayHold: () => mayHold } as const;
  const { client } = open({ ...request, endStream: () => (isEnded = true) });

  mayHold = true;
  core.refusal = { kind: 'refused', code: 'lock-slots-differ', message: 'it has 2 slots' };
  expect(() => open({ ...request, resume: client })).toThrow('it has 2 slots');
  expect(leases.clientCount).toBe(0);
  expect(isEnded).toBe(true);
});

describe('a lease', () => {
  test('is granted with its remaining time and the timings of the cluster', () => {
    const { open } = setup({ remainingMs: 2700.9 });
    expect(open().messages).toEqual([
      {
        type: 'grant',
        client: 'c1',
        remainingMs: 2700,
        leaseMs: 3000,
        stopMs: 1000,
        node: 'n1',
        sessionNumber: SESSION,
        token: null,
      },
    ]);
  });

  test('is granted when the agent gets it', () => {
    const { open, change } = setup({ remainingMs: 0, state: 'fenced' });
    const client = open();
    expect(client.messages).toMatchObject([{ type: 'wait', remainingMs: 0 }]);
    change({ remainingMs: 0.4 });
    change({ remainingMs: 1500 });
    expect(client.messages.at(-1)).toMatchObject({ type: 'grant', remainingMs: 1500 });
    expect(client.types().filter((type) => type === 'grant')).toHaveLength(1);
  });

  test('has a new `wait` message whenever the reason changes', () => {
    const { open, lease, leases, time } = setup({ remainingMs: 0, state: 'fenced' });
    const client = open({ scope: 'leader' });
    const reevaluateWith = (change: Partial<FakeLease>): void => {
      Object.assign(lease, change);
      for (let i = 0; i < 3; i++) leases.reevaluate();
      time.pass(2000);
    };

    reevaluateWith({});
    reevaluateWith({ remainingMs: 500, state: 'quorate', leader: null });
    reevaluateWith({ remainingMs: 700, leader: { name: 'n2', token: 13, isSelf: false } });
    reevaluateWith({ remainingMs: 900, leader: { name: 'n2', token: 14, isSelf: false } });
    expect(client.messages).toMatchObject([
      { type: 'wait', reason: 'n1 has lost its lease' },
      { type: 'wait', reason: 'there is no leader' },
      { type: 'wait', reason: 'n2 is the leader' },
    ]);
    expect(leases.renew(client.client)).toMatchObject({ type: 'wait', reason: 'n2 is the leader' });
  });

  test('is renewed six times per lease', () => {
    const { open, keepRenewing, leases } = setup();
    const client = open();
    for (let i = 0; i < 30; i++) {
      keepRenewing(100, client);
      leases.reevaluate();
    }
    expect(client.types()).toEqual(['grant', ...Array<string>(6).fill('renew')]);
  });

  test('is revoked at the first check after it has ended', () => {
    const { open, change, lease, leases, keepRenewing } = setup();
    const client = open();
    lease.remainingMs = 0;
    expect(leases.renew(client.client)).toMatchObject({ type: 'revoke', remainingMs: 0 });
    change({ remainingMs: 2000 });
    keepRenewing(5000, client);
    expect(client.types()).toEqual(['grant']);
    expect(leases.renew(client.client)).toMatchObject({ type: 'revoke' });
  });

  test.each<[string, LeaseRequest['scope'], Partial<FakeLease>]>([
    ['session', 'quorate', { sessionNumber: SESSION + 1 }],
    ['leadership', 'leader', { leader: { name: 'n1', token: 20, isSelf: true } }],
  ])('of one %s does not continue in the next', (_what, scope, next) => {
    const { open, change } = setup();
    const client = open({ scope });
    change(next);
    expect(client.types()).toEqual(['grant', 'revoke']);
  });

  test('of a resigning leader lasts up to 10 s, and the lock is released after its last client dies', () => {
    const { open, change, leases, commands, keepRenewing } = setup();
    const clients = [open({ scope: 'leader' }), open({ scope: 'leader' }), open()];
    change({ isYielding: true });
    expect(clients.map(({ types }) => types())).toEqual([
      ['grant', 'renew'],
      ['grant', 'renew'],
      ['grant'],
    ]);
    expect(clients[0]!.messages.at(-1)).toMatchObject({
      remainingMs: 2700,
      endReason: 'the lock is moving to another host',
    });

    keepRenewing(9000, ...clients);
    expect(leases.renew(clients[0]!.client)).toMatchObject({ type: 'renew', remainingMs: 1000 });
    leases.recordEnd(clients[0]!.client);
    expect(commands).toEqual([]);

    leases.recordEnd(clients[1]!.client);
    expect(commands).toEqual([{ kind: 'release-lock', number: LEADER_REQUEST, goesLast: false }]);
  });

  // A hung supervisor used to keep its database's lock until it resumed, even though the database
  // had been killed.
  test('of a client that hangs ends when its work has been killed, and another host gets the lock', () => {
    const { open, commands, leases, keepRenewing, time } = setup({}, { held });
    const endStream = vi.fn();
    const client = open({ scope: 'lock', lock: LOCK, endStream });
    keepRenewing(10_000, client);
    commands.length = 0;

    // Its last request was 500 ms ago, and got a lease of 2700 ms. T_stop is 1000 ms.
    time.pass(3100);
    expect(commands).toEqual([]);

    time.pass(600);
    // The lock isn't requested again while the client still hangs.
    time.pass(60_000);
    expect(commands).toEqual([{ kind: 'release-lock', number: 1, goesLast: true }]);
    expect(endStream).toHaveBeenCalled();
    expect(leases.renew(client.client)).toBeNull();
  });

  test('of a program that is paused at a breakpoint continues', () => {
    const { open, commands, leases, time } = setup({}, { held });
    const client = open({ scope: 'lock', lock: LOCK, process: 'its own' });
    leases.renew(client.client);
    commands.length = 0;
    time.pass(60_000);
    expect(commands).toEqual([]);
    expect(leases.renew(client.client)).toMatchObject({ type: 'renew' });
  });

  test('of a hung program sends no messages that would fill its connection', () => {
    const { open, leases, time } = setup({}, { held });
    const { client, types } = open({ scope: 'lock', lock: LOCK, process: 'its own' });
    leases.renew(client);
    time.pass(60_000);
    expect(types()).toEqual(['grant', 'renew']);
  });

  test('that is extended prompts one reminder for all that a program renews together', () => {
    const { open, leases, time } = setup();
    const clients = [1, 2, 3, 4].map(() => open({ process: 'its own' }));
    const ids = clients.map(({ client }) => client);
    leases.renewAll(ids.slice(0, 3));
    // A worker thread sends its own requests.
    leases.renewAll(ids.slice(3));
    leases.recordEnd(ids[0]!);
    leases.remindHolders();
    time.pass(1);
    expect(clients.map(({ types }) => types().slice(1))).toEqual([[], ['renew'], [], ['renew']]);
  });

  test.each([0, 60_000])(
    'is taken from a program that hangs, and is granted it %i ms later',
    (ms) => {
      let slots = ms === 0 ? held() : [];
      const { open, commands, leases, time } = setup({}, { held: () => slots });
      open({ scope: 'lock', lock: LOCK, process: 'its own' });
      time.pass(ms);
      slots = held();
      leases.reevaluate();
      commands.length = 0;
      time.pass(2700 + 1000 + 250 + 500);
      expect(commands).toEqual([{ kind: 'release-lock', number: 1, goesLast: true }]);
    },
  );

  test('is not granted again after a fence of the same session', () => {
    const { open, stop, change } = setup();
    stop();
    expect(open().types()).toEqual(['wait']);
    change({ sessionNumber: SESSION + 1 });
    expect(open().types()).toEqual(['grant']);
  });

  test('is renewed for up to 10 s while the agent stops', () => {
    const { open, leases, keepRenewing } = setup();
    const client = open();
    const stubborn = open();
    const idle: string[] = [];

    leases.windDown(() => idle.push('idle'));
    expect(client.messages.at(-1)).toMatchObject({
      type: 'renew',
      remainingMs: 2700,
      endReason: 'n1 is shutting down',
    });
    expect(open().types()).toEqual(['wait']);

    leases.recordEnd(client.client);
    keepRenewing(9000, stubborn);
    expect(stubborn.messages.at(-1)).toMatchObject({ type: 'renew', remainingMs: 1000 });
    expect(idle).toEqual([]);

    keepRenewing(1000, stubborn);
    expect(stubborn.types().at(-1)).toBe('revoke');
    expect(idle).toEqual(['idle']);
  });

  test('of a lock is renewed for as long as its client asked for, while the agent stops', () => {
    const { open, leases, keepRenewing } = setup({}, { held });
    const client = open({ scope: 'lock', lock: { ...LOCK, graceMs: 60_000 } });
    const idle: string[] = [];
    leases.windDown(() => idle.push('idle'));
    keepRenewing(59_000, client);
    expect(client.messages.at(-1)).toMatchObject({
      type: 'renew',
      remainingMs: 1000,
      endReason: 'n1 is shutting down',
    });
    expect(idle).toEqual([]);

    keepRenewing(1000, client);
    expect(client.types().at(-1)).toBe('revoke');
    expect(idle).toEqual(['idle']);
  });

  test('of a periodic job is granted when its period has started, even if the lock should move', () => {
    let mustEnd = false;
    const entries: ClusterEntry[] = [];
    const { open, leases, commands } = setup(
      {},
      { held: () => held().map((lock) => ({ ...lock, mustEnd })), entries: () => [...entries] },
    );
    const { messages } = open({
      scope: 'lock',
      period: { startS: 0, lengthS: 60 },
    });
    const entry = {
      namespace: 'period',
      name: 'a',
      value: '60 1790000010 running 0 0 0',
      by: 'n1',
      token: 5,
      sinceS: 0,
      untilS: 86_520,
    } as const;

    expect(commands).toContainEqual({ kind: 'entry', entry });
    mustEnd = true;
    leases.reevaluate();
    expect(commands).not.toContainEqual(expect.objectContaining({ kind: 'release-lock' }));

    entries.push({ ...entry, version: 1 });
    leases.reevaluate();
    expect(messages.at(-1)).toMatchObject({ type: 'grant', token: 5 });
  });

  test('of a periodic job that its program did not wait for leaves the period to another host', () => {
    const { open, commands, answers } = setup({}, { held, entries: () => [] });
    const { onDisconnected } = open({
      scope: 'lock',
      period: { startS: 60, lengthS: 60 },
    });
    onDisconnected();
    const sent = (): unknown[] =>
      commands.map((command) => (command.kind === 'entry' ? command.entry.sinceS : command.kind));
    expect(sent()).toEqual(['request-lock', 60]);
    for (const answer of answers.splice(0)) answer();
    expect(sent()).toEqual(['request-lock', 60, 59]);
    for (const answer of answers) answer();
    expect(sent()).toEqual(['request-lock', 60, 59, 'release-lock']);
  });

  test('of a periodic job is refused only provisionally while another host may give it back', () => {
    const entry = { namespace: 'period', name: 'a', value: '60', by: '', token: 5 } as const;
    const locks: LockView[] = [];
    const { open, time } = setup(
      {},
      {
        entries: () => [{ ...entry, sinceS: 0, untilS: 86_520, version: 1 }],
        locks: () => locks,
      },
    );

    const holder = { ...holderView('n2'), token: 5, since: time.nowMs() };
    locks.push({ ...lockView('a'), holders: [holder] });
    const { messages } = open({
      scope: 'lock',
      period: { startS: 0, lengthS: 60 },
    });
    time.pass(1500);
    expect(messages.at(-1)).toMatchObject({ cause: 'already-run', isProvisional: true });

    time.pass(3000 + 1000 + 250);
    expect(messages.at(-1)).toMatchObject({ cause: 'already-run', isProvisional: true });
    time.pass(2000);
    expect(messages.at(-1)).toMatchObject({ cause: 'already-run' });
    expect(messages.at(-1)).not.toHaveProperty('isProvisional');
  });

  test('of a periodic job whose program dies is reported as a failure, before another host gets the lock', () => {
    const entry = entryAbout('period', 'a', { value: '60', token: 5, sinceS: 0 });
    const started = (pid: number) => {
      const entries: ClusterEntry[] = [];
      const agent = setup({}, { held, entries: () => [...entries] });
      const process = ownProcessId().replace(/^\d+/, `${pid}`);
      const job = agent.open({
        scope: 'lock',
        period: { startS: 0, lengthS: 60 },
        process,
      });

      entries.push(entry);
      agent.leases.reevaluate();
      expect(job.types().at(-1)).toBe('grant');

      agent.leases.renew(job.client);
      agent.commands.length = 0;
      return { ...agent, job };
    };

    const dead = started(spawnSync('true').pid);
    dead.job.onDisconnected();
    const reason = 'its program exited or hung';
    expect(dead.events).toEqual([
      { type: 'job-failed', member: 'n1', lock: 'a', slot: 1, token: 5, reason },
    ]);
    expect(dead.commands).toMatchObject([{ kind: 'release-lock' }]);

    // This time the program is alive, and only its report that the job ended was lost.
    const alive = started(process.pid);
    alive.job.onDisconnected();
    alive.time.pass(10_000);
    expect(alive.events).toEqual([]);
    expect(alive.commands).toMatchObject([{ kind: 'release-lock' }]);
  });

  test('of a periodic job that our pause has stopped is reported with that cause', () => {
    const entries: ClusterEntry[] = [];
    const { open, leases, time, events } = setup(
      {},
      {
        held,
        entries: () => [...entries],
        lastPause: (endedAt) => ({ ms: 4000, endedAt, hasCausedFence: false }),
      },
    );

    const { client } = open({ scope: 'lock', period: { startS: 0, lengthS: 60 } });
    entries.push(entryAbout('period', 'a', { value: '60', token: 5, sinceS: 0 }));
    leases.reevaluate();
    leases.renew(client);
    time.pass(5000);
    expect(events).toMatchObject([
      { type: 'job-failed', reason: 'its agent was paused for at least 4.0 s' },
    ]);
  });

  test('of a lock has a new `wait` message when another host gets it, or when an operator stops it', () => {
    const shown = lockView('a', { waiting: null });
    const heldBy = (name: string, token: number) => ({
      ...shown,
      holders: [holderView(name, { address: address(`10.0.0.${token}:7946`), token })],
    });
    let view: LockView = heldBy('n2', 5);
    const { open, leases } = setup({}, { locks: () => [view] });
    const client = open({ scope: 'lock', lock: LOCK });

    for (const next of [
      heldBy('n2', 5),
      heldBy('n2', 7),
      shown,
      { ...shown, stop: { value: '', by: 'anna on n3', sinceS: 1 } },
    ]) {
      view = next;
      leases.reevaluate();
    }

    expect(client.messages).toMatchObject([
      { type: 'wait', cause: 'taken', holder: { name: 'n2', address: '10.0.0.5', token: 5 } },
      { type: 'wait', cause: 'taken', holder: { name: 'n2', address: '10.0.0.7', token: 7 } },
      { type: 'wait', cause: 'deciding' },
      { type: 'wait', cause: 'stopped', reason: 'anna on n3 stopped the lock a' },
    ]);
  });

  test('is refused to a program that would leave no room for others', () => {
    const { leases, open } = setup();
    for (let i = 0; i < 256; i++) open({ process: 'greedy' });
    expect(() => open({ process: 'greedy' })).toThrow('there was no room');
    expect(leases.whyFull({ process: 'greedy', reportsEnd: true })).toBe(
      'this program already holds or awaits 256 locks, which is its limit while other programs on this host use 0',
    );
    open({ process: 'other' });
  });

  test('is always available to services, however many locks other programs hold', () => {
    const { open } = setup();
    for (let i = 0; i < 448; i++) {
      open({ scope: 'lock', lock: { ...LOCK, name: `a${i}` }, reportsEnd: false });
    }
    expect(() => open({ scope: 'lock', lock: LOCK, reportsEnd: false })).toThrow(
      'there was no room',
    );
    expect(open({ scope: 'lock', lock: LOCK }).messages).toHaveLength(1);
  });

  test('is renewed for many clients without reading the cluster state for each', () => {
    const readState = vi.fn(() => []);
    const holdersOf = () => ({ slots: null, holders: [], stop: null });
    const { open, leases } = setup({}, { held: readState, locks: readState, holdersOf });
    const ids = Array.from(
      { length: 100 },
      (_, i) => open({ scope: 'lock', lock: { ...LOCK, name: `a${i}` } }).client,
    );
    readState.mockClear();
    expect(leases.renewAll(ids)).toHaveLength(100);
    expect(readState.mock.calls.length).toBeLessThan(5);
  });

  test('can be requested by at most 512 clients', () => {
    const { leases, open } = setup();
    for (let i = 0; i < 512; i++) open();
    expect(open).toThrow('there was no room');
    leases.recordEnd('c1');
    open();
  });

  test('counts toward the limit if it names a client that it cannot resume', () => {
    const { leases, open } = setup();
    for (let i = 0; i < 512; i++) open();
    expect(() => open({ scope: 'leader', resume: 'c1' })).toThrow('there was no room');
    expect(open({ resume: 'c1' }).client).toBe('c1');
    expect(leases.clientCount).toBe(512);
  });

  // Releasing the first lock made the core call back. The second client was waiting again by then,
  // so it was granted its old lock, which was released a moment later while its work was starting.
  test('is not granted again just before its lock is released', () => {
    const slots = [1, 2].map((n) => ({
      request: FIRST_PROGRAM_REQUEST + n,
      lock: `a${n}`,
      slot: 1,
      token: n,
      mustEnd: false,
    }));
    const { open, change, leases, commands, time, core } = setup({}, { held: () => slots });
    const clients = slots.map(({ lock: name }) =>
      open({ scope: 'lock', lock: { ...LOCK, name }, reportsEnd: false, process: 'its own' }),
    );

    core.onCommand = (command) => {
      if (command.kind !== 'release-lock') return;
      const index = slots.findIndex(({ request }) => request === command.number);
      slots.splice(index, 1);
      leases.reevaluate();
    };
    change({ remainingMs: 0 });
    change({ remainingMs: 2700 });
    time.pass(4000);

    expect(commands.filter(({ kind }) => kind === 'release-lock')).toHaveLength(2);
    for (const { types } of clients) {
      expect(types().filter((type) => type !== 'wait')).toEqual(['grant', 'revoke']);
    }
  });
});

describe('a stop', () => {
  test('without running commands is confirmed immediately', () => {
    const { open, stop } = setup({ remainingMs: 0 });
    open();
    expect(stop()).toEqual([true]);
  });

  test('is confirmed when all clients have reported the end of their commands', () => {
    const { open, stop, leases } = setup();
    const first = open();
    const other = open();
    const outcomes = stop();
    for (const { types } of [first, other]) expect(types()).toEqual(['grant', 'revoke']);
    leases.recordEnd(first.client);
    expect(outcomes).toEqual([]);
    leases.recordEnd(other.client);
    expect(outcomes).toEqual([true]);
  });

  test('with a slightly late confirmation has not failed', () => {
    const { open, stop, leases, time } = setup();
    const client = open();
    const outcomes = stop();
    time.pass(1999);
    leases.recordEnd(client.client);
    time.pass(60_000);
    expect(outcomes).toEqual([true]);
  });

  test('without a confirmation is reported as failed once, and can still be confirmed later', () => {
    const { open, stop, leases, keepRenewing } = setup();
    const client = open();
    const outcomes = stop();
    keepRenewing(1999, client);
    expect(outcomes).toEqual([]);
    keepRenewing(1, client);
    expect(outcomes).toEqual([false]);
    keepRenewing(60_000, client);
    expect(outcomes).toEqual([false]);
    leases.recordEnd(client.client);
    expect(outcomes).toEqual([false, true]);
  });

  test('waits for the deadline, T_stop and T_lag of a client that disappeared', () => {
    const { open, stop, time } = setup();
    const client = open();
    client.onDisconnected();
    const outcomes = stop();
    time.pass(2000);
    expect(outcomes).toEqual([false]);
    // The client had a lease of 2700 ms, T_stop is 1000 ms, and its guard can be 250 ms late.
    time.pass(1949);
    expect(outcomes).toEqual([false]);
    time.pass(1);
    expect(outcomes).toEqual([false, true]);
  });

  test('after an expired lease is confirmed in time, even if a client disappeared', () => {
    const { open, stop, time, lease } = setup();
    open().onDisconnected();
    time.pass(2700);
    lease.remainingMs = 0;
    const outcomes = stop();
    time.pass(1250);
    expect(outcomes).toEqual([true]);
  });

  test('counts from the latest deadline of a client that disappeared', () => {
    const { open, stop, time, leases } = setup();
    const client = open();
    client.onDisconnected();
    time.pass(2000);
    leases.renew(client.client);
    const outcomes = stop(1);
    time.pass(3949);
    expect(outcomes).toEqual([false]);
    time.pass(1);
    expect(outcomes).toEqual([false, true]);
  });

  test('does not wait longer than deadline, T_stop and T_lag for a client that never reports', () => {
    const { open, stop, time } = setup();
    const reader = open({ reportsEnd: false });
    const outcomes = stop();
    time.pass(3949);
    expect(outcomes).toEqual([false]);
    time.pass(1);
    expect(outcomes).toEqual([false, true]);
    expect(reader.types()).toEqual(['grant', 'revoke']);
  });

  test('waits for a client that reconnected', () => {
    const { open, stop, leases, keepRenewing } = setup();
    const first = open();
    const second = open({ resume: first.client });
    expect(second.client).toBe(first.client);
    first.onDisconnected();
    const outcomes = stop(100_000);
    expect(second.types()).toEqual(['grant', 'revoke']);
    keepRenewing(50_000, second);
    expect(outcomes).toEqual([]);
    leases.recordEnd(second.client);
    expect(outcomes).toEqual([true]);
  });

  test('treats a client of another run as a new one', () => {
    const { open } = setup({ remainingMs: 0 });
    expect(open({ resume: 'of-an-earlier-run' }).types()).toEqual(['wait']);
  });

  test('stores nothing about clients that are gone', () => {
    const { open, leases, time } = setup();
    open({ scope: 'leader' }).onDisconnected();
    const waiting = setup({ remainingMs: 0 });
    waiting.open().onDisconnected();
    expect(waiting.leases.clientCount).toBe(0);
    time.pass(10_000);
    expect(leases.clientCount).toBe(0);
    expect(time.timerCount).toBe(0);
  });
});

test.each([
  ['is reported if it says that it lost the lease', true, 2700, ['lock-lost']],
  ['has lost nothing if it was merely late', false, 2700, []],
  ['is left to the fence if we have no lease either', true, 0, []],
])('a holder that ends after its deadline %s', (_, wasLost, remainingMs, types) => {
  const { open, lease, leases, time, events } = setup({ remainingMs: 200 }, { held });
  const { client } = open({ scope: 'lock', lock: LOCK });
  time.pass(250);
  lease.remainingMs = remainingMs;
  leases.recordEnd(client, { wasLost });
  expect(events.map(({ type }) => type)).toEqual(types);
});

test('a client that just disconnects, as in a deploy, has not lost its lock', () => {
  const { open, leases, time, events } = setup({}, { held });
  const { client, onDisconnected } = open({ scope: 'lock', lock: LOCK });
  leases.renew(client);
  onDisconnected();
  time.pass(10_000);
  expect(events).toEqual([]);
});

test.each([
  ['the main', true, 1],
  ["the applications'", false, FIRST_PROGRAM_REQUEST + 1],
])(
  'a holder on %s socket that hangs until it is killed has lost its lock',
  (_, reportsEnd, request) => {
    const { open, leases, time, events } = setup({}, { held: () => [{ ...held()[0]!, request }] });
    const { client, onDisconnected } = open({ scope: 'lock', lock: LOCK, reportsEnd });
    leases.renew(client);
    time.pass(3500);
    onDisconnected();
    time.pass(10_000);
    expect(events).toMatchObject([{ type: 'lock-lost', reason: 'its holder hung' }]);
  },
);

test.each([
  ['a command', null],
  ['a program', ownProcessId()],
])('%s that is retired after our pause, before we read its report, is lost once', (_, process) => {
  const lastPause: NodeView['lastPause'] = (endedAt) => ({
    ms: 4000,
    endedAt,
    hasCausedFence: false,
  });
  const { open, leases, time, events } = setup({}, { held, lastPause });
  const { client, onDisconnected } = open({ scope: 'lock', lock: LOCK, process });

  leases.renew(client);
  time.pass(3000);
  onDisconnected();
  time.pass(1000);
  leases.recordEnd(client, { wasLost: true });
  expect(events).toMatchObject([
    { type: 'lock-lost', reason: 'its agent was paused for at least 4.0 s' },
  ]);
});

describe('when the machine shuts down', () => {
  const HOUR_MS = 3_600_000;
  /** A lock with a gate counts as a job's. This one lets the job start at once. */
  const OPEN_GATE: StartGate = {
    whyClosed: () => null,
    tryPass: () => true,
    isCommitted: () => false,
    undo: (_token, release) => release(),
    finish: (_token, _exitCode, release) => release(),
    grantFields: () => ({}),
    onEnded: () => {},
  };
  const WORK = { ...LOCK, graceMs: HOUR_MS };
  const JOB = { ...WORK, gate: OPEN_GATE };

  test('a job is interrupted after 5 s, and loses its lease after 10 s', () => {
    const { open, leases, keepRenewing, time } = setup({}, { held });
    const job = open({ scope: 'lock', lock: JOB });
    // The interruption then falls between two of the regular reminders.
    time.pass(100);

    leases.beginHostShutdown();
    keepRenewing(4999, job);
    expect(job.messages.at(-1)).toMatchObject({ endReason: 'n1 is shutting down' });
    expect(job.messages.filter((message) => 'isStopped' in message)).toEqual([]);

    time.pass(1);
    expect(job.messages.at(-1)).toMatchObject({ type: 'renew', isStopped: true });
    keepRenewing(4999, job);
    expect(job.types()).not.toContain('revoke');
    time.pass(1);
    expect(leases.renew(job.client)).toMatchObject({ type: 'revoke' });
  });

  test('a job that a stopping agent has been waiting for still gets 5 s', () => {
    const { open, leases, keepRenewing } = setup({}, { held });
    const job = open({ scope: 'lock', lock: JOB });
    leases.windDown(() => {});
    keepRenewing(60_000, job);

    leases.beginHostShutdown();
    keepRenewing(4999, job);

    expect(leases.renew(job.client)).not.toHaveProperty('isStopped');
  });

  test('a job gets no time beyond a grace that was about to run out', () => {
    const { open, leases, keepRenewing } = setup({}, { held });
    const job = open({ scope: 'lock', lock: { ...JOB, graceMs: 10_000 } });
    leases.windDown(() => {});
    keepRenewing(9000, job);

    leases.beginHostShutdown();

    expect(leases.renew(job.client)).toMatchObject({ remainingMs: 1000 });
    keepRenewing(1000, job);
    expect(job.types().at(-1)).toBe('revoke');
  });

  test("a job gets no time beyond the agent's own lease", () => {
    const { open, leases, change } = setup({}, { held });
    const job = open({ scope: 'lock', lock: JOB });
    leases.beginHostShutdown();

    change({ remainingMs: 300 });
    expect(leases.renew(job.client)).toMatchObject({ remainingMs: 300 });
    change({ remainingMs: 0 });
    expect(job.types().at(-1)).toBe('revoke');
  });

  test('other work gets its 5 s from when the agent stops, however late that is', () => {
    const { open, leases, keepRenewing, time } = setup({}, { held });
    const work = open({ scope: 'lock', lock: WORK });
    leases.beginHostShutdown();
    keepRenewing(60_000, work);
    expect(leases.renew(work.client)).not.toHaveProperty('endReason');

    leases.windDown(() => {});
    keepRenewing(4999, work);
    expect(leases.renew(work.client)).not.toHaveProperty('isStopped');
    time.pass(1);
    expect(work.messages.at(-1)).toMatchObject({ isStopped: true });
    expect(leases.runningWork()).toMatchObject([{ endsWithinMs: HOUR_MS - 5000 }]);
  });

  test('the agent stops as soon as the work has finished', () => {
    const { open, leases } = setup({}, { held });
    const job = open({ scope: 'lock', lock: JOB });
    const onEnded = vi.fn();
    leases.beginHostShutdown();
    leases.windDown(onEnded);

    leases.recordEnd(job.client);

    expect(onEnded).toHaveBeenCalledOnce();
  });

  test('an idle agent stops at once', () => {
    const { leases } = setup();
    const onEnded = vi.fn();
    leases.beginHostShutdown();
    leases.windDown(onEnded);
    expect(onEnded).toHaveBeenCalledOnce();
  });
});
