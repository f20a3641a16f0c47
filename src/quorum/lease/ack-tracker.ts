// Works out from the voters' acks how much of this process's lease is left (R3 in RULES.md).
//
// The obvious design restarts a timer whenever an ack arrives. That is unsafe. Suppose host A is
// paused for ten seconds with acks waiting in its socket buffer. Meanwhile the voters declare A
// failed and start its service on B. When A wakes up, it reads the old acks, restarts its timer,
// and keeps running the service alongside B.
//
// So the lease starts when we *sent* the newest heartbeat that a majority has acknowledged, and
// lasts for a fixed time, `leaseMs` (Gray and Cheriton, 1989). A voter's own timer can't start
// before we sent that heartbeat. Ours therefore runs out first, even if packets are delayed or
// duplicated.
//
// A lease belongs to a *session*, which is this process's right to run workloads. An *epoch* lasts
// from one change of the voters to the next. We never add up acks from different epochs, because
// such a mix of voters might not overlap with the majority that ends a session.

import { assert } from '../../base/pure/assert.ts';
import type { NodeId } from '../../base/pure/ids.ts';
import type { MonotonicMs } from '../../base/pure/monotonic.ts';
import type { Timings } from '../../base/pure/timings.ts';
import type { LeaseAck } from '../message.ts';

/** A moment on both clocks: the monotonic one, which stops during suspend, and the uptime. */
export interface Instant {
  readonly monoMs: number;
  readonly bootMs: number;
}

interface StoredAck {
  readonly epoch: number;
  readonly counter: number;
  /** The session whose lease this ack renews, or NO_SESSION if it only says "I hear you". */
  readonly session: number;
  /** When we first sent `counter`. */
  readonly sent: Instant;
}

/** How many sent heartbeats we remember. We send far fewer during one lease, even with retries. */
const SENT_HISTORY_MAX = 256;
/** For how many epochs we keep acks. A lease can rest on the current epoch or the previous one. */
const EPOCHS_KEPT = 2;

export class AckTracker {
  readonly #timings: Timings;
  /**
   * When each counter was first sent, oldest first.
   *
   * Invariant: the counters strictly increase, and a time never changes once it is recorded. So a
   * higher counter was never sent earlier, and we can order acks by their counters.
   */
  readonly #sentHeartbeats: { counter: number; sent: Instant }[] = [];
  /**
   * Each voter's newest ack in each of its last two epochs, newest epoch first.
   *
   * Invariants: a voter has at most one ack per epoch, so it never counts twice toward a majority.
   * Every ack is for a heartbeat that we have sent: `counter <= newestCounter`.
   */
  readonly #acks = new Map<NodeId, readonly StoredAck[]>();

  constructor(timings: Timings) {
    this.#timings = timings;
  }

  /** The counter of our last heartbeat, or 0 before the first. */
  get newestCounter(): number {
    return this.#sentHeartbeats.at(-1)?.counter ?? 0;
  }

  /** Records when a counter was first sent. Sending it again doesn't move that time. */
  recordSent(counter: number, now: Instant): void {
    if (counter <= this.newestCounter) return;
    if (this.#sentHeartbeats.length === SENT_HISTORY_MAX) this.#sentHeartbeats.shift();
    this.#sentHeartbeats.push({ counter, sent: now });
  }

  /** When this counter was first sent, or null if we never sent it or no longer remember. */
  sentAt(counter: number): Instant | null {
    return (
      this.#sentHeartbeats.findLast((heartbeat) => heartbeat.counter === counter)?.sent ?? null
    );
  }

  /** Stores an ack, and returns whether it told us anything new. */
  recordAck(voter: NodeId, { epoch, counter, session }: Omit<LeaseAck, 'incarnation'>): boolean {
    const sent = this.sentAt(counter);
    if (sent === null) return false;

    const ack: StoredAck = { epoch, counter, session, sent };
    const stored = this.#acks.get(voter) ?? [];
    const previous = stored.find((other) => other.epoch === epoch);
    if (previous !== undefined && !supersedes(ack, previous)) return false;

    const kept = [ack, ...stored.filter((other) => other !== previous)]
      .sort((a, b) => b.epoch - a.epoch)
      .slice(0, EPOCHS_KEPT);
    this.#acks.set(voter, kept);
    return kept.includes(ack);
  }

  /** Forgets the acks of former voters, which would otherwise pile up as hosts are replaced. */
  retainVoters(voters: readonly NodeId[]): void {
    for (const id of this.#acks.keys()) if (!voters.includes(id)) this.#acks.delete(id);
  }

  reset(): void {
    this.#acks.clear();
  }

  /**
   * Returns the start of the session's lease, or null if it has none in this epoch. That is when we
   * sent the newest heartbeat that `needed` voters have acknowledged for the session.
   *
   * The voters needn't have acknowledged the same heartbeat, because an ack for a later one
   * promises more. Suppose A, B and C have acknowledged the counters 50, 47 and 41. Then A and B, a
   * majority, each made a promise after we sent 47, so the lease starts when we sent 47.
   *
   * An ack only counts if it names this session and this epoch. One for an earlier session says
   * nothing about this one. And a voter that has missed a change still answers in its old epoch,
   * in which it may have had a vote that it has lost since. Only a majority of one epoch is sure to
   * include a voter whose waits protect the lease (R7).
   */
  leaseStart(
    voters: readonly NodeId[],
    epoch: number,
    needed: number,
    session: number,
  ): Instant | null {
    const supporting = this.#acksIn(voters, epoch).filter((ack) => ack.session === session);
    return majoritySentAt(supporting, needed);
  }

  /** Like `leaseStart`, but ignores which session the acks name. The result proves no lease. */
  majorityHeardAt(voters: readonly NodeId[], epoch: number, needed: number): Instant | null {
    return majoritySentAt(this.#acksIn(voters, epoch), needed);
  }

  /** Returns the time left on a lease that began at `sentAt`. Zero or less means no lease. */
  remainingMs(sentAt: Instant | null, now: Instant): number {
    return sentAt === null
      ? Number.NEGATIVE_INFINITY
      : this.#timings.leaseMs - msBetween(sentAt, now);
  }

  /** Returns the voters that have acknowledged a heartbeat that we sent in the last `leaseMs`. */
  recentlyAckingVoters(voters: readonly NodeId[], epoch: number, now: Instant): NodeId[] {
    return voters.filter((voter) => {
      const ack = this.#ackOf(voter, epoch);
      return ack !== undefined && msBetween(ack.sent, now) <= this.#timings.leaseMs;
    });
  }

  /** Returns the age of the newest heartbeat that `voter` has acknowledged, or null if none. */
  ackAgeMs(voter: NodeId, now: Instant): number | null {
    const newest = this.#acks.get(voter)?.[0];
    return newest === undefined ? null : msBetween(newest.sent, now);
  }

  /** Whether `voter` has acknowledged this heartbeat or a later one in this epoch. */
  hasAcked(voter: NodeId, epoch: number, counter: number): boolean {
    return (this.#ackOf(voter, epoch)?.counter ?? 0) >= counter;
  }

  #acksIn(voters: readonly NodeId[], epoch: number): StoredAck[] {
    return voters.map((voter) => this.#ackOf(voter, epoch)).filter((ack) => ack !== undefined);
  }

  #ackOf(voter: NodeId, epoch: number): StoredAck | undefined {
    return this.#acks.get(voter)?.find((ack) => ack.epoch === epoch);
  }

  checkInvariants(): void {
    for (const [newer, older] of this.#acks.values()) {
      if (newer === undefined) continue;
      assert(older === undefined || older.epoch < newer.epoch, 'a voter has one ack per epoch');
      assert(
        Math.max(newer.counter, older?.counter ?? 0) <= this.newestCounter,
        'every ack is for a heartbeat that we have sent',
      );
    }
  }
}

/** Returns when we sent the newest heartbeat that `needed` of these acks cover, or null. */
function majoritySentAt(acks: readonly StoredAck[], needed: number): Instant | null {
  assert(needed >= 1, 'a lease needs at least one acknowledgement');
  const newestFirst = acks.toSorted((a, b) => b.counter - a.counter);
  return newestFirst[needed - 1]?.sent ?? null;
}

/**
 * Whether `ack` is newer than `previous`. Two heartbeats that are sent within the same 10 ms can
 * share a counter, and then the ack for the later session wins.
 */
function supersedes(ack: StoredAck, previous: StoredAck): boolean {
  if (ack.counter !== previous.counter) return ack.counter > previous.counter;
  return ack.session > previous.session;
}

/**
 * Returns the elapsed time by whichever clock has advanced more, so that a lease can end early but
 * not late (R1).
 */
export function msBetween(from: Instant, to: Instant): number {
  return Math.max(to.monoMs - from.monoMs, to.bootMs - from.bootMs);
}

export function instant(now: MonotonicMs, bootMs: number): Instant {
  return { monoMs: now, bootMs };
}
