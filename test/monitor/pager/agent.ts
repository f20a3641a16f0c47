// One run of an agent. In place of the core, it builds a view from what this host can hear,
// and emits the events that quorum/operator would. The real monitor runs on top of it.

import type { startShortCommand } from '../../../src/agent/checks/short-command.ts';
import type { NewEvent } from '../../../src/agent/events/event-log.ts';
import { COUNTER_TICK_MS } from '../../../src/base/pure/monotonic.ts';
import { entryFor } from '../../../src/jobs/last-run.ts';
import { asMonotonic, type MemberView, type NodeView, Values } from '../../../src/quorum/index.ts';
import { fakeView, holderView, lockView, memberView } from '../../support/fakes/fake-view.ts';
import type { Cluster, ClusterState, Host } from './cluster.ts';
import { startMonitor } from './monitor.ts';

const SUSPECT_MS = 2000;
/** How long a silent host stays in the member list. */
const LISTED_MS = { withSession: 24 * 3_600_000, gossipOnly: 3_600_000 };

interface Heartbeat {
  readonly atMs: number;
  readonly counter: number;
  readonly values: Values;
  readonly hasLease: boolean;
}

type Row = { -readonly [Key in keyof MemberView]: MemberView[Key] };

export class Agent {
  readonly cluster: Cluster;
  readonly host: Host;
  readonly monitor: ReturnType<typeof startMonitor>;
  view: NodeView;
  hasHadLease = false;
  commandCount = 0;
  readonly #startedAtMs: number;
  readonly #heard = new Map<Host, Heartbeat>();
  readonly #rows = new Map<string, Row>();
  readonly #timers = new Set<{ readonly atMs: number; readonly run: () => void }>();
  #values = Values.NONE;
  #lease: number | null = null;

  constructor(cluster: Cluster, host: Host) {
    this.cluster = cluster;
    this.host = host;
    this.#startedAtMs = cluster.nowMs;
    this.#updateRow(host);
    this.view = this.#buildView();
    this.monitor = startMonitor(this);
  }

  get uptimeMs(): number {
    return this.cluster.nowMs - this.#startedAtMs;
  }

  /** Takes in this step's gossip and, if the majority is within reach, its decisions. */
  listen(): void {
    const { cluster, host } = this;
    const before = host.knownState;
    if (cluster.majority().includes(host)) host.knownState = cluster.state;
    const isLeaseChanged = this.#lease !== host.lease;
    this.#lease = host.lease;
    if (isLeaseChanged || before !== host.knownState) this.view = this.#buildView();

    for (const other of cluster.hosts) {
      if (other.status === 'running' && other.side === host.side) {
        const values = other.agent === null ? other.values : other.agent.#values;
        const counter = (cluster.nowMs - other.startedAtMs) / COUNTER_TICK_MS;
        const hasLease = other.lease !== null;
        this.#heard.set(other, { atMs: cluster.nowMs, counter, values, hasLease });
      }
      const type = this.#updateRow(other);
      if (type !== null && other !== host) this.emit({ type, member: other.name, reason: '' });
    }
    if (before !== host.knownState) this.#emitLockEvents(before, host.knownState);
    if (isLeaseChanged) {
      this.hasHadLease = true;
      this.emit({
        type: host.lease === null ? 'fenced' : 'quorate',
        member: host.name,
        reason: '',
      });
    }
    this.monitor.reportServices();
  }

  runTimers(): void {
    for (const timer of this.#timers) {
      if (timer.atMs > this.cluster.nowMs) continue;
      this.#timers.delete(timer);
      timer.run();
    }
  }

  after = (ms: number, run: () => void): (() => void) => {
    const timer = { atMs: this.cluster.nowMs + ms, run };
    this.#timers.add(timer);
    return () => void this.#timers.delete(timer);
  };

  emit = (event: NewEvent): void => {
    this.monitor.handleEvent({ ...event, id: 0, occurredAt: new Date().toISOString() });
  };

  setValues(changes: Parameters<Values['with']>[0]): void {
    this.#values = this.#values.with(changes, asMonotonic(this.cluster.nowMs));
    this.#rows.get(this.host.name)!.values = this.#values;
  }

  /** A message arrives when its command ends. The command dies with the agent. */
  startCommand: typeof startShortCommand = ([, , command], { stdin }) => ({
    kill: () => {},
    ended: new Promise((resolve) => {
      this.commandCount += 1;
      this.after(this.cluster.mail.takesMs, () => {
        this.commandCount -= 1;
        const isSent = command === 'mail' && this.cluster.canSend(this.host);
        const works = isSent && !this.cluster.mail.failsAfterSending;
        if (isSent) this.cluster.deliver(this.host, JSON.parse(stdin));
        const reason = works ? '' : 'it exited with code 7';
        resolve({ kind: works ? 'done' : 'failed', reason, output: '', isOutputCut: false });
      });
    }),
  });

  /** Returns the event that the change causes, if any. */
  #updateRow(other: Host): NewEvent['type'] | null {
    const { name, role } = other;
    const { nowMs } = this.cluster;
    const state = this.#stateOf(other);
    if (state === null) return this.#rows.delete(name) ? 'member-removed' : null;

    const before = this.#rows.get(name);
    const row: Row =
      before?.state === state
        ? before
        : memberView(name, {
            state,
            since: asMonotonic(nowMs),
            isSelf: other === this.host,
            isVoter: role === 'voter',
            isGossipOnly: role === 'gossip-only',
          });
    const heard = this.#heard.get(other);
    row.values = heard?.values ?? Values.NONE;
    row.isUnstable = row.values.get('unstable') !== undefined && state !== 'stopped';
    row.counter = heard?.counter ?? 0;
    row.ageMs = nowMs - (heard?.atMs ?? this.#startedAtMs);
    row.suspectSince = row.ageMs < SUSPECT_MS ? null : asMonotonic(nowMs - row.ageMs + SUSPECT_MS);
    row.hasSession = this.host.knownState.sessions[name]?.end === null;
    if (row === before) return null;
    this.#rows.set(name, row);
    if (before !== undefined) return `member-${state}`;
    return state === 'failed' || state === 'stopped' ? null : 'member-joined';
  }

  #stateOf(other: Host): MemberView['state'] | null {
    const { nowMs } = this.cluster;
    if (other === this.host) return other.lease === null && this.hasHadLease ? 'fenced' : 'alive';
    const heard = this.#heard.get(other);
    const ageMs = nowMs - (heard?.atMs ?? Number.NEGATIVE_INFINITY);
    const session = this.host.knownState.sessions[other.name];
    if (ageMs === 0 || (ageMs < SUSPECT_MS && !session?.end)) {
      return heard?.hasLease || other.role === 'gossip-only' ? 'alive' : 'fenced';
    }
    if (session === undefined) {
      if (ageMs >= LISTED_MS.gossipOnly) return null;
      return other.role === 'gossip-only' && other.status === 'stopped' ? 'stopped' : 'suspect';
    }
    if (session.end === null) return 'suspect';
    return nowMs - session.sinceMs < LISTED_MS.withSession ? session.end : null;
  }

  #emitLockEvents(before: ClusterState, after: ClusterState): void {
    for (const [lock, { host, session, token }] of Object.entries(before.locks)) {
      if (after.locks[lock]?.token === token) continue;
      const { number, end } = after.sessions[host.name]!;
      const isLost = number !== session || end !== null;
      const event = { member: host.name, lock, slot: 1, token, reason: '' };
      this.emit({ ...event, type: isLost ? 'lock-lost' : 'lock-released' });
      if (isLost && token === after.lastRun?.token && after.lastRun.result === 'running') {
        this.emit({
          ...event,
          type: 'job-failed',
          reason: 'its host failed, was paused or was cut off',
        });
      }
    }
    for (const [lock, { host, token }] of Object.entries(after.locks)) {
      if (before.locks[lock]?.token !== token) {
        this.emit({ type: 'lock-acquired', member: host.name, lock, slot: 1, token, reason: '' });
      }
    }
  }

  #buildView(): NodeView {
    const { name, lease, knownState } = this.host;
    const { sessions, lastRun } = knownState;
    const holders = Object.entries(knownState.locks);
    const locks = holders.map(([lock, { host, token }]) =>
      lockView(lock, { holders: [holderView(host.name, { token, isSelf: host === this.host })] }),
    );
    const held = holders
      .filter(([, { session }]) => session === lease)
      .map(([lock, { token }]) => ({ lock, token, slot: 1, request: token, mustEnd: false }));
    const voters = this.cluster.voters.map(({ name }) => ({ ...memberView(name), ackAgeMs: 0 }));
    const entry = { token: 0, value: '', by: '', sinceS: 0, untilS: 0, version: 1 };
    const rowsOf = (hosts: readonly Host[]) =>
      hosts.map(({ name }) => this.#rows.get(name)).filter((row) => row !== undefined);
    const withoutLease = this.hasHadLease ? 'fenced' : 'joining';
    return fakeView([], {
      name,
      id: memberView(name).id,
      state: lease === null ? withoutLease : 'quorate',
      side: lease === null ? 'minority' : 'majority',
      clusterState: { version: 1, epoch: 1, maxVoters: voters.length, keyId: 0, voters },
      failedHosts: Object.keys(sessions).filter((other) => sessions[other]?.end === 'failed'),
      isQuorate: () => lease !== null,
      members: (_now, _bootMs, matches = () => true) => rowsOf(this.cluster.hosts).filter(matches),
      quorumMembers: () => rowsOf(this.cluster.servers),
      member: (other) => this.#rows.get(other) ?? null,
      locks: () => locks,
      held: () => held,
      entries: (namespace) => {
        if (namespace === 'service') return [{ ...entry, namespace, name: 'web' }];
        if (namespace === 'stopped' || namespace === 'drained') {
          return knownState[namespace].map((name) => ({ ...entry, namespace, name }));
        }
        if (namespace !== 'period' || lastRun === null) return [];
        return [{ ...entry, ...entryFor(lastRun) }];
      },
    });
  }
}
