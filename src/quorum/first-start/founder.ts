// Tracks the progress of a new cluster that is forming (R11 in RULES.md). verdicts.ts explains the
// protocol, and turns the facts gathered here into decisions.
//
// The *founders* are a cluster's first voters. Their first Paxos decision either *forms* the
// cluster, so that it can run work, or *dissolves* it. After `quorate voters recover`, the only
// voter counts as a founder too.

import type { ClusterId, NodeId } from '../../base/pure/ids.ts';
import type { MonotonicMs } from '../../base/pure/monotonic.ts';
import type { MemberList } from '../../membership/index.ts';
import { isVoter, type Voter } from '../cluster-state-types.ts';
import type { Heartbeats } from '../lease/index.ts';
import type { LocalNode } from '../local-node.ts';
import type { Step } from '../step.ts';
import type { FirstStartWait } from '../view-types.ts';
import type { Acceptor } from '../vote/index.ts';
import { type FounderFacts, type FounderVerdict, founderVerdict, mayDisown } from './verdicts.ts';

/**
 * We report a cluster as stalled if it hasn't formed after this many failure timeouts (`failMs`).
 * Forming normally takes milliseconds.
 */
const STALLED_AFTER_TIMEOUTS = 3;

export class Founder {
  readonly #self: LocalNode;
  readonly #list: MemberList;
  readonly #acceptor: Acceptor;
  readonly #heartbeats: Heartbeats;
  /** The founders that have made us a Paxos promise, and so are committed to this cluster. */
  readonly #promisedBy = new Set<NodeId>();
  /** Since when this process has been in the cluster. */
  #enteredAt: MonotonicMs | null = null;
  /** Since when some founder has been missing. Null while all are present. */
  #founderMissingSince: MonotonicMs | null = null;
  #isDisowned = false;

  constructor(self: LocalNode, list: MemberList, acceptor: Acceptor, heartbeats: Heartbeats) {
    this.#self = self;
    this.#list = list;
    this.#acceptor = acceptor;
    this.#heartbeats = heartbeats;
  }

  tick(now: MonotonicMs): void {
    this.#enteredAt ??= now;
    const areAllPresent = this.missingFounders(now).length === 0;
    this.#founderMissingSince = areAllPresent ? null : (this.#founderMissingSince ?? now);
  }

  /**
   * Records a founder's Paxos promise. Promises for old ballots count too, because a founder with a
   * slow disk may answer after we have started a new ballot.
   */
  recordPromise(from: NodeId): void {
    if (this.#isFounding) this.#promisedBy.add(from);
  }

  /**
   * Records whether our cluster is among the `clusters` that another host has *disowned*. A founder
   * disowns a cluster when it leaves and knows that the cluster can never form.
   */
  recordDisowned(clusters: readonly ClusterId[]): void {
    if (clusters.some((cluster) => cluster === this.#self.clusterId)) this.#isDisowned = true;
  }

  /** Returns what to do next, or null unless we are a founder of a cluster that hasn't formed. */
  verdict(step: Step): FounderVerdict | null {
    return this.#isFounding ? founderVerdict(this.#facts(step)) : null;
  }

  /** Whether we know that our cluster can never form if we leave it now. */
  mayDisown(step: Step): boolean {
    return this.#isFounding && mayDisown(this.#facts(step));
  }

  /** Returns the other founders that we haven't heard from in this cluster within `failMs`. */
  missingFounders(now: MonotonicMs): readonly Voter[] {
    if (!this.#isFounding) return [];
    const { id, clusterHash } = this.#self;
    const presentIds = this.#list.all
      .filter((member) => member.clusterHash === clusterHash && this.#list.isFresh(member, now))
      .map((member) => member.id);
    return this.#founders.filter(
      (founder) => founder.id !== id && !presentIds.includes(founder.id),
    );
  }

  /** Returns what holds up the cluster, for display, or null if there is nothing to report. */
  waitsFor(now: MonotonicMs): FirstStartWait | null {
    if (!this.#isFounding || this.#founders.length === 1) return null;
    const missing = this.missingFounders(now).map(({ name }) => name);
    if (missing.length > 0) {
      return {
        kind: this.#acceptor.hasPromised ? 'founders-missing' : 'founders-awaited',
        missing,
      };
    }
    // Even with all founders present, the cluster can stall: a founder with a hung disk still
    // gossips, but never promises.
    const isStalled =
      now - (this.#enteredAt ?? now) >= STALLED_AFTER_TIMEOUTS * this.#list.timings.failMs;
    const founders = this.#founders.map(({ name }) => name).sort();
    return isStalled ? { kind: 'founders-stalled', founders } : null;
  }

  /** Whether we are a founder of a cluster that is still forming or has been dissolved. */
  get #isFounding(): boolean {
    const { id, clusterState, isForming, isDissolved } = this.#self;
    return (isForming || isDissolved) && isVoter(clusterState, id);
  }

  get #founders(): readonly Voter[] {
    return this.#self.clusterState?.voters ?? [];
  }

  #facts({ now, bootMs }: Step): FounderFacts {
    const missingMs = now - (this.#founderMissingSince ?? now);
    return {
      hasPromised: this.#acceptor.hasPromised,
      haveAllPromised: this.#founders.every(({ id }) => this.#promisedBy.has(id)),
      haveAllJoined:
        this.#heartbeats.countAcks(now, bootMs)?.acking.length === this.#founders.length,
      isFounderOverdue: missingMs >= this.#list.timings.failMs,
      isDissolved: this.#self.isDissolved,
      isDisowned: this.#isDisowned,
    };
  }
}
