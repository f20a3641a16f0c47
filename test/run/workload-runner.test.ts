// When a command is started, stopped and killed, with fake processes and clocks.

import { describe, expect, test } from 'vitest';
import type { LeaseHeldJson } from '../../src/api-types.ts';
import type { WorkloadContext } from '../../src/run/child-group.ts';
import { type Instant, instantOf } from '../../src/run/deadline.ts';
import type { RunResult } from '../../src/run/workload-result.ts';
import { WorkloadRunner } from '../../src/run/workload-runner.ts';
import { ManualTime } from '../support/fakes/manual-time.ts';

const LEASE: LeaseHeldJson = {
  type: 'renew',
  client: 'c1',
  leaseMs: 3000,
  remainingMs: 3000,
  stopMs: 1000,
  node: 'n1',
  sessionNumber: 7,
  token: 12,
};

/** A process group that records its signals. By default, only SIGKILL ends it. */
class FakeGroup {
  readonly signals: string[] = [];
  readonly #time: ManualTime;
  readonly #context: WorkloadContext;
  readonly #startedAtMs: number;
  #hasExited = false;
  isLeftBehind = false;
  areOnlyHelpersLeft = false;
  /** The process belongs to another user. */
  isUnkillable = false;
  isGoneNow = false;
  isReleased = false;

  constructor(time: ManualTime, context: WorkloadContext) {
    this.#time = time;
    this.#context = context;
    this.#startedAtMs = time.hrMs();
  }

  signal(name: NodeJS.Signals): void {
    if (this.isGoneNow) return;
    this.signals.push(`${name} ${this.#time.hrMs() - this.#startedAtMs}`);
    if (name === 'SIGKILL' && !this.isUnkillable) this.die('SIGKILL');
  }

  hasOnlyHelpers(): boolean {
    return this.areOnlyHelpersLeft;
  }

  isGone(): boolean {
    return this.isGoneNow;
  }

  prolong(): void {}

  release(): void {
    this.isReleased = true;
  }

  exit(code: number): void {
    this.#hasExited = true;
    this.isGoneNow = !this.isLeftBehind && !this.isUnkillable;
    this.#context.onEnd({ kind: 'exit', code });
  }

  die(signal: NodeJS.Signals): void {
    this.isGoneNow = true;
    if (!this.#hasExited) this.#context.onEnd({ kind: 'signal', signal });
  }

  fail(reason: string): void {
    this.#context.onFailure(reason);
  }
}

interface Options {
  readonly kind?: 'command' | 'job' | 'service';
  readonly graceMs?: number | null;
  readonly orReboot?: boolean;
}

function setup({ kind = 'command', graceMs = null, orReboot = false }: Options = {}) {
  const time = new ManualTime();
  const groups: FakeGroup[] = [];
  const results: RunResult[] = [];
  const stuck: true[] = [];
  const runner = new WorkloadRunner({
    kind,
    clocks: time,
    after: time.after,
    graceMs,
    orReboot,
    wasSentToAll: (_, reply) => reply(false),
    onStuck: () => stuck.push(true),
    start: (_held, context) => {
      const group = new FakeGroup(time, context);
      groups.push(group);
      return group;
    },
    onResult: (result) => results.push(result),
  });
  const now = (): Instant => instantOf(time);
  return { time, runner, groups, results, stuck, now, group: () => groups[0] as FakeGroup };
}

/** The agent announces the lease, and answers the renewal that was sent at `sentAt`. */
function renew(runner: WorkloadRunner, message: LeaseHeldJson, sentAt: Instant): void {
  runner.step({ kind: 'message', message });
  runner.step({ kind: 'renewed', client: 'c1', result: { kind: 'answer', message, sentAt } });
}

function revoke(runner: WorkloadRunner, reason: string): void {
  runner.step({
    kind: 'message',
    message: { ...LEASE, type: 'revoke', remainingMs: 0, reason },
  });
}

function leaveUnanswered(runner: WorkloadRunner, reason: string): void {
  runner.step({ kind: 'renewed', client: 'c1', result: { kind: 'silence', reason } });
}

function running(options: Options = {}) {
  const fixture = setup(options);
  renew(fixture.runner, LEASE, fixture.now());
  return fixture;
}

describe('the command', () => {
  test('is started once when there is a lease', () => {
    const { runner, groups, now } = setup();
    expect(groups).toHaveLength(0);
    renew(runner, LEASE, now());
    renew(runner, LEASE, now());
    expect(groups).toHaveLength(1);
  });

  test('is not started if the answer arrives after the end of the lease', () => {
    const { runner, groups, now, time } = setup();
    const sentAt = now();
    time.pass(3000);
    renew(runner, LEASE, sentAt);
    expect(groups).toHaveLength(0);
  });

  test('leaves no processes behind when it fails, but gives a logger half a second', () => {
    const { time, group, results } = running();
    group().isLeftBehind = true;
    group().exit(1);
    time.pass(450);
    expect(group().signals).toEqual([]);
    expect(results).toEqual([]);
    time.pass(100);
    expect(group().signals.map((signal) => signal.split(' ')[0])).toEqual(['SIGKILL']);
    expect(results.length).toBe(1);
  });

  test('ends together with its logger', () => {
    const { time, group, results } = running();
    group().isLeftBehind = true;
    group().exit(3);
    time.pass(100);
    group().isGoneNow = true;
    time.pass(50);
    expect(group().signals).toEqual([]);
    expect(results).toEqual([{ kind: 'ended', end: { kind: 'exit', code: 3 } }]);
    expect(group().isReleased).toBe(true);
  });

  test('leaves no processes running past the lease', () => {
    const { time, group, results } = running();
    time.pass(2_900);
    group().isLeftBehind = true;
    group().exit(0);
    time.pass(110);
    expect(group().signals.map((signal) => signal.split(' ')[0])).toEqual(['SIGKILL']);
    expect(results.length).toBe(1);
  });

  // `quorate run -- backup && prune` used to go on, although the guard had killed the upload.
  // Our deadline for KILL is at 3,900 ms, and the guard's may be 100 ms earlier.
  test.each([
    { when: 'beyond our deadline', pauseMs: 6000, killed: [] },
    { when: "beyond the guard's deadline, but not ours", pauseMs: 2800, killed: [] },
    { when: 'until shortly before either deadline', pauseMs: 2700, killed: undefined },
  ])('judges leftovers that vanish while we are paused $when', ({ pauseMs, killed }) => {
    const { time, group, results } = running();
    group().isLeftBehind = true;
    group().exit(0);
    time.pass(1000);

    time.suspend(pauseMs);
    group().isGoneNow = true;
    time.pass(50);
    expect(results).toEqual([{ kind: 'ended', end: { kind: 'exit', code: 0 }, killed }]);
  });

  test.each([
    { pauseMs: 3700, killed: undefined },
    { pauseMs: 6000, killed: [] },
  ])('is only a success if the guard cannot have acted: $pauseMs ms', ({ pauseMs, killed }) => {
    const { time, group, results } = running();
    time.suspend(pauseMs);
    group().exit(0);
    expect(results).toEqual([{ kind: 'ended', end: { kind: 'exit', code: 0 }, killed }]);
  });

  // `run` used to say that its work was complete, unless it had started something.
  test('is not said to have leftovers if it is killed while it shuts down', () => {
    const { runner, time, results } = running();
    runner.forwardSignal('SIGTERM');
    time.pass(5000);
    expect(results).toEqual([{ kind: 'ended', end: { kind: 'signal', signal: 'SIGKILL' } }]);
  });

  test('does not wait for helpers that do no work', () => {
    const { group } = running();
    group().isLeftBehind = true;
    group().areOnlyHelpersLeft = true;
    group().exit(0);
    expect(group().signals).toEqual(['SIGKILL 0']);
  });

  test('gets KILL on time, even between two polls', () => {
    const { runner, group, time } = running({ graceMs: 120 });
    runner.end('its file was removed');
    time.pass(500);
    expect(group().signals).toEqual(['SIGTERM 0', 'SIGCONT 0', 'SIGKILL 120']);
  });

  test('has all of its processes sent TERM if the lease is lost during a planned stop', () => {
    const { runner, group } = running();
    // A planned stop only asks the main process.
    Object.assign(group(), { terminate: () => {} });
    runner.end('its file was removed');
    revoke(runner, 'n1 is fenced');
    expect(group().signals).toEqual(['SIGCONT 0', 'SIGTERM 0']);
  });

  test('is reported once if a process survives SIGKILL', () => {
    const { time, group, results, stuck } = running();
    group().isUnkillable = true;
    group().exit(0);
    time.pass(20_000);
    expect(stuck.length).toBe(1);
    expect(results).toEqual([]);
    group().isGoneNow = true;
    time.pass(50);
    expect(results.length).toBe(1);
  });

  test('is reported if it cannot be started', () => {
    const { group, results } = running();
    group().fail('spawn EAGAIN');
    expect(results).toEqual([{ kind: 'not-started', reason: 'spawn EAGAIN' }]);
  });

  test('continues while the lease is renewed', () => {
    const { runner, group, time, now } = running();
    for (let i = 0; i < 20; i++) {
      time.pass(2500);
      renew(runner, LEASE, now());
    }
    expect(group().signals).toEqual([]);
  });
});

const DRAINED: LeaseHeldJson = { ...LEASE, endReason: 'anna drained n1' };
const SUCCESS = { kind: 'ended', end: { kind: 'exit', code: 0 } };

/** Lets time pass, with a renewal every half second. */
function keepRenewing(
  { runner, time, now }: ReturnType<typeof setup>,
  ms: number,
  lease = LEASE,
): void {
  for (let passedMs = 0; passedMs < ms; passedMs += 500) {
    renew(runner, lease, now());
    time.pass(500);
  }
}

describe('the processes that a command leaves behind', () => {
  function leftBehind(options: Options = {}) {
    const fixture = running(options);
    fixture.group().isLeftBehind = true;
    fixture.group().exit(0);
    return fixture;
  }

  test.each([
    ['under the lease', LEASE],
    ['during a drain', DRAINED],
  ])('get to finish %s', (_when, lease) => {
    const fixture = leftBehind();
    keepRenewing(fixture, 9000, lease);
    expect(fixture.results).toEqual([]);
    fixture.group().isGoneNow = true;
    fixture.time.pass(50);
    expect(fixture.group().signals).toEqual([]);
    expect(fixture.results).toEqual([SUCCESS]);
  });

  test('get to finish if the user has terminated the command', () => {
    const fixture = running();
    fixture.runner.forwardSignal('SIGTERM');
    fixture.group().isLeftBehind = true;
    fixture.group().exit(143);
    keepRenewing(fixture, 9000);
    expect(fixture.group().signals).toEqual(['SIGTERM 0']);
  });

  test('are killed after the grace, and the result says so', () => {
    const fixture = leftBehind({ graceMs: 4000 });
    keepRenewing(fixture, 5000);
    expect(fixture.group().signals).toEqual(['SIGKILL 4000']);
    expect(fixture.results).toEqual([{ ...SUCCESS, killed: [] }]);
  });

  test('end with the lease, which does not make the command run again', () => {
    const { runner, time, group, results } = leftBehind();
    revoke(runner, 'n1 has lost its lease');
    time.pass(1000);
    expect(group().signals.at(-1)).toBe('SIGKILL 900');
    expect(results).toEqual([{ ...SUCCESS, killed: [] }]);
  });

  test('are not taken for finished if the user terminates them', () => {
    const { runner, time, group, results } = leftBehind();
    runner.forwardSignal('SIGTERM');
    group().isGoneNow = true;
    time.pass(50);
    expect(results).toEqual([{ ...SUCCESS, killed: [] }]);
  });

  test('do not hold up the failover of a service', () => {
    const { time, results } = leftBehind({ kind: 'service' });
    time.pass(550);
    expect(results).toHaveLength(1);
  });
});

test('a command that the user has terminated gets no second TERM from a drain', () => {
  const fixture = running();
  fixture.runner.forwardSignal('SIGTERM');
  keepRenewing(fixture, 1000, DRAINED);
  expect(fixture.group().signals).toEqual(['SIGTERM 0', 'SIGCONT 0']);
});

describe('in a planned stop, a job', () => {
  const JOB = { kind: 'job', graceMs: 20_000 } as const;

  test('that finishes within half of its grace is a success', () => {
    const fixture = running(JOB);
    keepRenewing(fixture, 9500, DRAINED);
    fixture.group().exit(0);
    expect(fixture.group().signals).toEqual([]);
    expect(fixture.results).toEqual([SUCCESS]);
  });

  test('gets TERM after half of its grace, and KILL after all of it', () => {
    const fixture = running(JOB);
    keepRenewing(fixture, 21_000, DRAINED);
    expect(fixture.group().signals).toEqual(['SIGTERM 10000', 'SIGCONT 10000', 'SIGKILL 20000']);
  });

  test('gets TERM as soon as an operator stops its lock', () => {
    const fixture = running(JOB);
    keepRenewing(fixture, 1000, DRAINED);
    keepRenewing(fixture, 500, { ...DRAINED, isStopped: true });
    expect(fixture.group().signals[0]).toBe('SIGTERM 1000');
  });

  test('still ends with its lease', () => {
    const fixture = running(JOB);
    keepRenewing(fixture, 500, DRAINED);
    fixture.time.pass(4000);
    expect(fixture.group().signals).toEqual(['SIGTERM 3000', 'SIGCONT 3000', 'SIGKILL 3900']);
  });
});

describe('without an agent', () => {
  test('the command gets TERM at the deadline, and KILL 100 ms before the end of T_stop', () => {
    const { group, time, results } = running();
    time.pass(2999);
    expect(group().signals).toEqual([]);

    time.pass(1);
    expect(group().signals).toEqual(['SIGTERM 3000', 'SIGCONT 3000']);
    time.pass(899);
    expect(group().signals).toHaveLength(2);

    time.pass(1);
    expect(group().signals.at(-1)).toBe('SIGKILL 3900');
    expect(results).toEqual([
      {
        kind: 'stopped',
        cause: 'lease',
        reason: expect.stringContaining('not answered for 2.5 s'),
      },
    ]);
  });

  test('the reason comes from the last failed request', () => {
    const { runner, group, time, results, now } = running();
    leaveUnanswered(runner, 'it was silent');
    renew(runner, LEASE, now());
    time.pass(1000);
    leaveUnanswered(runner, 'there is no such file');
    expect(group().signals).toEqual([]);
    time.pass(2000);
    group().exit(0);
    expect(results).toEqual([{ kind: 'stopped', cause: 'lease', reason: 'there is no such file' }]);
  });

  test('the deadline counts from the request, not from the answer', () => {
    const { runner, now, time, group } = setup();
    const sentAt = now();
    time.pass(2000);
    renew(runner, LEASE, sentAt);
    time.pass(999);
    expect(group().signals).toEqual([]);
    time.pass(1);
    expect(group().signals[0]).toBe('SIGTERM 1000');
  });

  test('a command that ends on TERM is not killed', () => {
    const { group, time, results } = running();
    time.pass(3000);
    group().exit(0);
    expect(results).toEqual([
      {
        kind: 'stopped',
        cause: 'lease',
        reason: expect.stringContaining('not answered for 2.5 s'),
      },
    ]);
  });

  test('the command is stopped within 50 ms after a suspend', () => {
    const { group, time, results } = running();
    time.pass(1000);
    time.suspend(60_000);
    time.pass(50);
    expect(group().signals).toEqual(['SIGTERM 1050', 'SIGCONT 1050', 'SIGKILL 1050']);
    // This wording keeps users from looking for the cause in the agent.
    expect(results).toEqual([
      {
        kind: 'stopped',
        cause: 'lease',
        reason: expect.stringMatching(/^its supervisor process was paused for 600[0-9]{2} ms: /),
      },
    ]);
  });

  test('`--grace` is the time from TERM to KILL', () => {
    const { group, time } = running({ graceMs: 200 });
    time.pass(3200);
    expect(group().signals).toEqual(['SIGTERM 3000', 'SIGCONT 3000', 'SIGKILL 3200']);
  });
});

test('with `or-reboot`, KILL comes after half of T_stop, so that a process that ends slowly does not cause a reset', () => {
  const { group, time } = running({ orReboot: true });
  time.pass(3500);
  expect(group().signals).toEqual(['SIGTERM 3000', 'SIGCONT 3000', 'SIGKILL 3500']);
});

describe('a lost lease', () => {
  test('stops the command immediately, and kills it within T_stop − 100 ms', () => {
    const { runner, group, time, results } = running();
    time.pass(500);
    revoke(runner, 'n1 has lost its lease');
    expect(group().signals).toEqual(['SIGTERM 500', 'SIGCONT 500']);
    time.pass(900);
    expect(group().signals.at(-1)).toBe('SIGKILL 1400');
    expect(results).toEqual([{ kind: 'stopped', cause: 'lease', reason: 'n1 has lost its lease' }]);
  });

  test('shortly before the deadline does not extend it', () => {
    const { runner, group, time } = running();
    time.pass(2990);
    revoke(runner, 'fenced');
    time.pass(900);
    expect(group().signals.at(-1)).toBe('SIGKILL 3890');
  });

  test('stays lost after a later answer', () => {
    const { runner, group, now, time } = running();
    revoke(runner, 'fenced');
    renew(runner, LEASE, now());
    time.pass(900);
    expect(group().signals.at(-1)).toBe('SIGKILL 900');
  });

  test('includes one whose session or token has changed', () => {
    for (const other of [
      { ...LEASE, sessionNumber: 8 },
      { ...LEASE, token: 13 },
    ]) {
      const { runner, group, now } = running();
      renew(runner, other, now());
      expect(group().signals[0]).toBe('SIGTERM 0');
    }
  });

  test('limits the time of a command that is already ending', () => {
    const { runner, group, now, time } = running();
    renew(runner, { ...LEASE, endReason: 'n1 is shutting down' }, now());
    time.pass(2000);
    revoke(runner, 'fenced');
    time.pass(900);
    expect(group().signals).toEqual(['SIGTERM 0', 'SIGCONT 0', 'SIGKILL 2900']);
  });

  test('ends only when all processes are dead', () => {
    const { runner, group, time, results } = running();
    revoke(runner, 'fenced');
    group().isLeftBehind = true;
    group().exit(0);
    expect(results).toEqual([]);
    time.pass(100);
    expect(results).toEqual([]);
    time.pass(810);
    expect(group().signals.at(-1)).toBe('SIGKILL 900');
    expect(results).toHaveLength(1);
  });

  test('has no effect before the command was started', () => {
    const { runner, results } = setup();
    revoke(runner, 'fenced');
    expect(runner.phase).toBe('waiting');
    expect(results).toEqual([]);
  });
});

test('during a planned stop, the command gets TERM immediately and KILL after 10 s', () => {
  const { runner, group, now, time, results } = running();
  for (let passedMs = 0; passedMs < 10_000; passedMs += 500) {
    renew(runner, { ...LEASE, endReason: 'n1 is shutting down' }, now());
    time.pass(500);
  }
  expect(group().signals).toEqual(['SIGTERM 0', 'SIGCONT 0', 'SIGKILL 10000']);
  expect(results).toEqual([{ kind: 'stopped', cause: 'lease', reason: 'n1 is shutting down' }]);
});

describe('signals', () => {
  test('are forwarded to the running command', () => {
    const { runner, group, results } = running();
    runner.forwardSignal('SIGTERM');
    runner.forwardSignal('SIGUSR1');
    expect(group().signals).toEqual(['SIGTERM 0', 'SIGUSR1 0']);
    group().die('SIGTERM');
    expect(results).toEqual([{ kind: 'ended', end: { kind: 'signal', signal: 'SIGTERM' } }]);
  });

  test('that stop the command prevent a restart after a lost lease', () => {
    const { runner, group, results } = running();
    runner.forwardSignal('SIGTERM');
    revoke(runner, 'fenced');
    group().exit(3);
    expect(results).toEqual([{ kind: 'ended', end: { kind: 'exit', code: 3 } }]);
  });

  test('end a waiting runner', () => {
    const { runner, results, groups, now } = setup();
    runner.forwardSignal('SIGINT');
    expect(results).toEqual([{ kind: 'interrupted', signal: 'SIGINT' }]);
    renew(runner, LEASE, now());
    expect(groups).toHaveLength(0);
  });
});
