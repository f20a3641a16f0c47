// Hosts' problems, and how agents share them over a simulated network.
//
// @module-tag slow

import { describe, expect, onTestFinished, test, vi } from 'vitest';
import type { Problem } from '../../../src/agent/context.ts';
import type { NewEvent } from '../../../src/agent/events/event-log.ts';
import { COUNTER_TICK_MS } from '../../../src/base/pure/monotonic.ts';
import { ClockComparison } from '../../../src/jobs/clock-comparison.ts';
import { PeerReports } from '../../../src/monitor/problems/peer-reports.ts';
import { Problems } from '../../../src/monitor/problems/problems.ts';
import { Values } from '../../../src/quorum/index.ts';
import { clusterServices } from '../../../src/services/agent/cluster-services.ts';
import { ServiceReports } from '../../../src/services/agent/service-reports.ts';
import { Backoff } from '../../../src/services/backoff.ts';
import type { ServiceJson } from '../../../src/services/service-types.ts';
import { serviceJson } from '../../support/data/services.ts';
import { FakePeers } from '../../support/fakes/fake-peers.ts';
import type { ManualTime } from '../../support/fakes/manual-time.ts';

const MINUTE_MS = 60_000;

class Cluster {
  readonly peers: FakePeers;
  readonly time: ManualTime;
  readonly #startedAt: number;
  readonly problems = new Map<string, readonly Problem[]>();
  /** What the agents emitted and logged, as `SECONDS HOST EVENT of MEMBER: CODE: MESSAGE`. */
  readonly logged: string[] = [];
  readonly agents = new Map<string, Problems>();
  readonly reports = new Map<string, ServiceReports>();
  readonly clocks = new Map<string, ClockComparison>();
  /** How far ahead each host's clock is. */
  readonly aheadMs = new Map<string, number>();
  /** The services of each host. */
  readonly services = new Map<string, readonly ServiceJson[]>();
  /** Maps a host to the peer that is missing from its member list. */
  readonly unlisted = new Map<string, string>();

  constructor(...names: readonly string[]) {
    this.peers = new FakePeers(...names);
    this.time = this.peers.time;
    this.#startedAt = this.time.nowMs();
    for (const name of names) this.start(name);
  }

  start(name: string): void {
    const { peers } = this;
    // A new process starts without values. Its counter says that it has had time to settle.
    peers.fields(name, { values: Values.NONE, counter: (60 * MINUTE_MS) / COUNTER_TICK_MS });
    const view = () =>
      peers.viewOf(name, {
        members: (_now, _bootMs, matches = () => true) =>
          peers
            .membersSeenBy(name)
            .filter((member) => matches(member) && member.name !== this.unlisted.get(name)),
      });
    const { nowMs, bootMs } = this.time;
    const clock = { nowMs, bootMs, wallClockMs: () => nowMs() + (this.aheadMs.get(name) ?? 0) };
    const services = { list: () => this.services.get(name) ?? [] };
    // An agent's timers stop when its successor starts.
    const after = (ms: number, check: () => void) =>
      this.time.after(ms, () => this.agents.get(name) === agent && check());
    const context = { command: peers.commandOf(name), view, clock, after };
    const reports = new PeerReports(context);
    const serviceReports = new ServiceReports({ ...context, services });
    const share = (): void => {
      serviceReports.shareServices();
      clocks.poll();
      after(2000, share);
    };
    after(2000, share);
    const clocks = new ClockComparison({ messages: peers.messagesOf(name), view, clock });
    this.clocks.set(name, clocks);
    const agent: Problems = new Problems({
      problems: () => [...(this.problems.get(name) ?? []), ...clocks.problems()],
      services: () =>
        clusterServices({ view: view(), services, reports: serviceReports }, clock.nowMs(), 0),
      lockHistory: { unheldMs: () => 0 },
      after,
      emit: ({ type, member, code, reason }: NewEvent) =>
        this.#log(`${name} ${type} of ${member}: ${code}: ${reason}`),
      reports,
      view,
      clock,
      alerts: { update: () => {}, problems: () => [] },
    });
    this.reports.set(name, serviceReports);
    agent.start();
    this.agents.set(name, agent);
  }

  shownBy(name: string): string[] {
    return this.agents
      .get(name)!
      .list()
      .map(({ host, code }) => `${host} ${code}`);
  }

  #log(line: string): void {
    this.logged.push(`${(this.time.nowMs() - this.#startedAt) / 1000} ${line}`);
  }
}

const diskFull: Problem = {
  code: 'disk-full',
  message: 'the disk is full',
  hint: 'free some space',
};
const noFaultTolerance: Problem = { code: 'no-fault-tolerance', message: '2 of 3', hint: '' };

/** A cluster that has known for a minute that n2's disk is full. */
function withFullDisk(...names: readonly string[]): Cluster {
  const cluster = new Cluster(...names);
  cluster.problems.set('n2', [diskFull]);
  cluster.time.pass(MINUTE_MS);
  return cluster;
}

test('a problem emits one event once it has lasted, and another when it is over', () => {
  const { problems, time, logged } = new Cluster('n1');
  problems.set('n1', [diskFull]);
  time.pass(15_000);
  expect(logged).toEqual([]);
  time.pass(4_001);
  problems.set('n1', [{ ...diskFull, message: 'still full' }]);
  time.pass(90_000);
  expect(logged).toEqual(['16 n1 problem of n1: disk-full: the disk is full']);
  problems.set('n1', []);
  time.pass(100_000);
  expect(logged.slice(1)).toEqual(['126 n1 problem-resolved of n1: disk-full: still full']);
});

test('a problem that disappears before the next check is not an event', () => {
  const { problems, time, logged } = new Cluster('n1');
  time.pass(6_000);
  for (let round = 0; round < 4; round++) {
    time.pass(4_000);
    problems.set('n1', [diskFull]);
    time.pass(8_000);
    problems.set('n1', []);
    time.pass(4_000);
  }
  expect(logged).toEqual([]);
});

test('a loss of fault tolerance is only an event if it outlasts a restart', () => {
  const { problems, time, logged } = new Cluster('n1');
  problems.set('n1', [noFaultTolerance]);
  time.pass(5 * MINUTE_MS);
  expect(logged).toEqual([]);
  time.pass(2 * MINUTE_MS);
  expect(logged).toEqual([expect.stringContaining('no-fault-tolerance')]);
});

test('all hosts show the problem of one host, with its name', () => {
  const cluster = withFullDisk('n1', 'n2', 'n3');
  for (const name of ['n1', 'n2', 'n3']) expect(cluster.shownBy(name)).toEqual(['n2 disk-full']);
  expect(cluster.logged.filter((line) => line.includes('problem of n2'))).toHaveLength(3);
  cluster.problems.set('n2', []);
  cluster.time.pass(1000);
  expect(cluster.shownBy('n1')).toEqual([]);
  cluster.time.pass(MINUTE_MS);
  expect(cluster.logged.filter((line) => line.includes('problem-resolved of n2'))).toHaveLength(3);
});

test('a problem of the whole cluster is shown once, and has no host', () => {
  const cluster = new Cluster('n1', 'n2', 'n3');
  for (const name of ['n1', 'n2', 'n3']) cluster.problems.set(name, [noFaultTolerance]);
  cluster.time.pass(7 * MINUTE_MS);
  expect(cluster.shownBy('n1')).toEqual(['null no-fault-tolerance']);
  expect(cluster.logged).toHaveLength(3);
});

test('an agent that has just started shows the problems of the others as soon as it lists them', () => {
  const cluster = withFullDisk('n1', 'n2');
  cluster.time.pass(10 * MINUTE_MS);
  cluster.peers.fields('n1', { sessionNumber: 1_790_000_000_001 });
  cluster.start('n1');
  expect(cluster.shownBy('n1')).toEqual(['n2 disk-full']);
});

test('the problems of a failed host are no longer shown', () => {
  const cluster = withFullDisk('n1', 'n2');
  cluster.peers.fields('n2', { state: 'failed' });
  expect(cluster.shownBy('n1')).toEqual([]);
});

test('hosts without problems send few requests, even in a large cluster', {
  timeout: 300_000,
}, () => {
  const cluster = new Cluster(...Array.from({ length: 50 }, (_, i) => `n${i}`));
  cluster.time.pass(MINUTE_MS);
  cluster.peers.requestRecipients.length = 0;
  cluster.time.pass(3 * MINUTE_MS);
  expect(cluster.peers.requestRecipients.length).toBeLessThanOrEqual(50 * 3 * 4);
});

test('a service file that differs between hosts is a problem of the cluster until it is the same everywhere', () => {
  const cluster = new Cluster('n1', 'n2', 'n3');
  for (const name of ['n1', 'n2', 'n3']) {
    cluster.services.set(name, [serviceJson({ fileHash: name === 'n2' ? 'old' : 'new' })]);
  }
  cluster.time.pass(2 * MINUTE_MS);
  for (const name of ['n1', 'n2', 'n3']) {
    expect(cluster.shownBy(name)).toEqual(['null service-differs']);
  }
  // The file may still be on its way to the other hosts.
  expect(cluster.logged).toEqual([]);

  cluster.time.pass(5 * MINUTE_MS);
  expect(cluster.logged).toHaveLength(3);
  cluster.services.set('n2', [serviceJson({ fileHash: 'new' })]);
  cluster.time.pass(2 * MINUTE_MS);
  for (const name of ['n1', 'n2', 'n3']) expect(cluster.shownBy(name)).toEqual([]);
});

test('a service file on only one host is an event everywhere, and clears as soon as it is copied', () => {
  const cluster = new Cluster('n1', 'n2');
  cluster.services.set('n1', [serviceJson()]);
  cluster.time.pass(6 * MINUTE_MS);
  expect(cluster.logged).toEqual(
    Array(2).fill(
      expect.stringContaining('web: only n1 has its file, so no other host can take over'),
    ),
  );
  cluster.services.set('n2', [serviceJson({ state: 'waiting' })]);
  cluster.reports.get('n2')!.shareServices();
  expect(cluster.shownBy('n1')).toEqual([]);
});

test('names that other hosts have chosen cannot put a command into a hint', () => {
  const cluster = new Cluster('n1', 'n2');
  cluster.services.set('n2', [serviceJson({ name: 'x$(reboot)', state: 'invalid' })]);
  cluster.time.pass(MINUTE_MS);
  expect(cluster.shownBy('n2')).toContain('n2 service-invalid');
  expect(cluster.shownBy('n1')).toEqual([]);
});

test('hosts that all start at once soon know which services the others have', () => {
  const cluster = new Cluster('n1', 'n2');
  const all = cluster.peers.members;
  cluster.services
    .set('n1', [serviceJson({ fileHash: 'old' })])
    .set('n2', [serviceJson({ fileHash: 'new' })]);
  // At first, each sees only itself.
  cluster.peers.members = all.map((member) => ({ ...member, state: 'stopped' }));
  cluster.time.pass(10_000);
  cluster.peers.members = all;
  cluster.time.pass(15_000);
  for (const name of ['n1', 'n2']) expect(cluster.shownBy(name)).toEqual(['null service-differs']);
});

test('services arrive without TCP, and from a host that is only listed later', () => {
  const cluster = new Cluster('n1', 'n2', 'n3');
  cluster.time.pass(MINUTE_MS);
  cluster.peers.unreachable.add('n1');
  cluster.unlisted.set('n3', 'n2');
  cluster.services.set('n2', [serviceJson()]);
  cluster.time.pass(20_000);
  const knowWeb = (): boolean[] =>
    ['n1', 'n3'].map((name) => cluster.reports.get(name)!.hasService('web'));
  expect(knowWeb()).toEqual([true, false]);
  cluster.peers.unreachable.clear();
  cluster.unlisted.clear();
  cluster.time.pass(10_000);
  expect(knowWeb()).toEqual([true, true]);
});

test('a host does not blame its own clock before it has compared it with two others', () => {
  const cluster = new Cluster('n1', 'n2', 'n3');
  cluster.aheadMs.set('n3', 90_000);
  cluster.peers.fields('n2', { state: 'stopped' });
  cluster.time.pass(10_000);
  cluster.peers.fields('n2', { state: 'alive' });
  expect(cluster.shownBy('n1')).toEqual([]);
});

test('a host whose clock differs from the others by more than 2 s has a problem, and the others do not', () => {
  const cluster = new Cluster('n1', 'n2', 'n3');
  cluster.aheadMs.set('n3', -90_000);
  cluster.time.pass(2 * MINUTE_MS);
  expect(cluster.shownBy('n3')).toEqual(['n3 clock-wrong']);
  expect(cluster.logged).toEqual([]);
  cluster.time.pass(6 * MINUTE_MS);
  expect(cluster.shownBy('n1')).toEqual(['n3 clock-wrong']);
  expect(cluster.logged[0]).toMatch(
    /n3: clock-wrong: the clock of this host is 90 s behind that of n1/,
  );
  cluster.aheadMs.delete('n3');
  cluster.time.pass(2 * MINUTE_MS);
  expect(cluster.shownBy('n1')).toEqual([]);
});

test('for a periodic job, a host compares its clock immediately, and notices when it jumps', () => {
  const cluster = new Cluster('n1', 'n2', 'n3');
  const compared = (name: string) => cluster.clocks.get(name)!.compare(60 * MINUTE_MS);
  cluster.aheadMs.set('n3', 120 * MINUTE_MS);
  expect(['n1', 'n3'].map(compared)).toEqual(['unknown', 'unknown']);
  expect(['n1', 'n3'].map(compared)).toEqual([null, { name: 'n1', aheadMs: -120 * MINUTE_MS }]);
  cluster.aheadMs.set('n1', -365 * 24 * 60 * MINUTE_MS);
  expect(compared('n1')).toMatchObject({ name: 'n2' });
});

test('a gossip-only member keeps its problems to itself, and nobody compares clocks with it', () => {
  const cluster = new Cluster('n1', 'n2');
  cluster.peers.fields('n2', { isGossipOnly: true, hasSession: false });
  cluster.problems.set('n2', [diskFull]);
  cluster.time.pass(5 * MINUTE_MS);
  expect(['n1', 'n2'].map((name) => cluster.shownBy(name))).toEqual([[], ['n2 disk-full']]);
  expect(cluster.peers.member('n2').values.all).toEqual([]);
  expect(cluster.peers.requestRecipients).toEqual([]);
});

test('the clock comparison reaches every peer in turn, and so finds the one that refuses TCP', () => {
  const cluster = new Cluster(...Array.from({ length: 10 }, (_, i) => `n${i}`));
  const { unanswered } = cluster.clocks.get('n0')!;
  cluster.peers.unreachable.add('n9');
  cluster.time.pass(3 * MINUTE_MS);
  expect([...unanswered]).toEqual(['n9']);
  cluster.peers.unreachable.clear();
  cluster.time.pass(10_000);
  expect([...unanswered]).toEqual([]);
});

describe('alerts about a service', () => {
  /** Plays the supervisors of n1 and n2. The alerts are those of n3, which only hears gossip. */
  function setup() {
    const cluster = new Cluster('n1', 'n2', 'n3');
    const { time, services, logged } = cluster;
    const now = vi.spyOn(Date, 'now').mockImplementation(() => time.wallClockMs(time.nowMs()));
    onTestFinished(() => now.mockRestore());
    const reportOf = (host: string): ServiceJson => services.get(host)![0]!;
    const report = (host: string, change: Partial<ServiceJson>): void => {
      services.set(host, [{ ...reportOf(host), ...change }]);
    };
    for (const host of ['n1', 'n2']) services.set(host, [serviceJson({ state: 'waiting' })]);

    const run = (host: string, ms: number): void => {
      for (let forMs = 0; forMs < ms; forMs += 1000) {
        report(host, { state: 'running', forMs });
        time.pass(1000);
      }
      report(host, { state: 'waiting' });
    };
    const crash = (host: string, afterMs: number): void => {
      run(host, afterMs);
      const failedAt = new Date(Date.now()).toISOString();
      report(host, {
        state: 'backing-off',
        failures: reportOf(host).failures + 1,
        lastFailure: { failedAt, reason: 'exit code 1', output: [] },
      });
    };
    const alerts = (): string[] =>
      logged
        .map((line) => / n3 (\S+) of \S+: (\S+):/.exec(line)?.slice(1).join(' '))
        .filter((line) => line !== undefined);
    return { peers: cluster.peers, time, report, run, crash, alerts };
  }

  test('one that runs nowhere is reported within two minutes', () => {
    const { time, crash, alerts } = setup();
    crash('n1', 0);
    crash('n2', 0);
    time.pass(2 * MINUTE_MS);
    expect(alerts()).toEqual(['problem service-failing']);
  });

  test.each([5, 20, 50])('one that crashes and moves every %i s is reported', (seconds) => {
    const { crash, alerts } = setup();
    // Until two minutes after the second crash.
    const turnCount = 2 + Math.ceil(120 / seconds);
    for (let turn = 0; turn < turnCount; turn++) crash(`n${1 + (turn % 2)}`, 1000 * seconds);
    expect(alerts()).toEqual(['problem service-failing']);
  });

  test('one that keeps crashing on one host is a single incident, however long the pauses', () => {
    const { time, run, crash, alerts } = setup();
    const backoff = new Backoff();
    for (let turn = 0; turn < 8; turn++) {
      crash('n1', 30_000);
      time.pass(backoff.nextPauseMs());
    }
    expect(alerts()).toEqual(['problem service-failing']);
    run('n1', 90_000);
    expect(alerts()).toEqual(['problem service-failing', 'problem-resolved service-failing']);
  });

  test('one that only works on another host is reported if it fails there too', () => {
    const { time, run, crash, alerts } = setup();
    for (let turn = 0; turn < 3; turn++) crash('n1', 1000);
    run('n2', 3 * MINUTE_MS);
    expect(alerts()).toEqual([]);
    crash('n2', 0);
    time.pass(2 * MINUTE_MS);
    expect(alerts().at(-1)).toBe('problem service-failing');
  });

  test('one that fails twice, and then works on another host, is not reported', () => {
    const { time, run, crash, alerts } = setup();
    crash('n1', 5000);
    crash('n1', 5000);
    time.pass(15_000);
    run('n2', 5 * MINUTE_MS);
    expect(alerts()).toEqual([]);
  });

  test('one that fails twice, and that an operator then keeps moving, is not reported', () => {
    const { run, crash, alerts } = setup();
    crash('n1', 5000);
    crash('n1', 25_000);
    for (let turn = 0; turn < 10; turn++) run(`n${2 - (turn % 2)}`, 20_000);
    expect(alerts()).toEqual([]);
  });
});
