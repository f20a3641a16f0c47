// This process as a member: the identity, heartbeat counter and *values* (such as tags) that it
// gossips. The values have a version, by which peers notice a change.

import type { Incarnation } from '../../base/pure/hash.ts';
import { incarnationOf, type NodeId, type RunNonce } from '../../base/pure/ids.ts';
import { asMonotonic, COUNTER_TICK_MS, type MonotonicMs } from '../../base/pure/monotonic.ts';
import type { Refusal } from '../../base/pure/refusal.ts';
import type { MemberInfo } from '../messages.ts';
import { Stats } from '../stats.ts';
import { validateValues } from '../values/value-limits.ts';
import { type ValueChanges, Values } from '../values/values.ts';

export class LocalMember {
  readonly id: NodeId;
  readonly nonce: RunNonce;
  /**
   * Identifies this run of the agent. A restarted agent is a new member with the same name, so its
   * counter and versions can start from zero without anything being stored on disk.
   */
  readonly incarnation: Incarnation;
  readonly beganAt: MonotonicMs;
  readonly stats = new Stats();
  /** The host's load average per core, in percent. It's sent with every heartbeat. */
  load = 0;
  #info: MemberInfo;
  #clusterHash = 0;
  // Version 0 means "nothing received yet", so our versions start at 1.
  #values = Values.NONE.withNextVersion();
  #counter = 0;

  constructor(id: NodeId, nonce: RunNonce, info: MemberInfo, now: MonotonicMs) {
    this.id = id;
    this.nonce = nonce;
    this.incarnation = incarnationOf(id, nonce);
    this.beganAt = now;
    this.#info = info;
  }

  get info(): MemberInfo {
    return this.#info;
  }

  get clusterHash(): number {
    return this.#clusterHash;
  }

  get values(): Values {
    return this.#values;
  }

  /** The highest counter that `counterAt` has returned. */
  get counter(): number {
    return this.#counter;
  }

  /**
   * Advances and returns the heartbeat counter for a packet sent now. It counts 10 ms ticks since
   * our start, so a receiver can read it as our clock and recognize a delayed packet.
   */
  counterAt(now: MonotonicMs): number {
    const ticks = Math.floor((now - this.beganAt) / COUNTER_TICK_MS) + 1;
    this.#counter = Math.max(this.#counter, ticks);
    return this.#counter;
  }

  /** Returns when our counter reached this value. */
  timeOfCounter(counter: number): MonotonicMs {
    return asMonotonic(this.beganAt + COUNTER_TICK_MS * (counter - 1));
  }

  /**
   * Applies the changes and returns null. If peers would refuse them, applies none and returns the
   * reason.
   */
  setValues(changes: ValueChanges, now: MonotonicMs): Refusal {
    const next = this.#values.with(changes, now);
    const problem = next === this.#values ? null : validateValues(next);
    if (problem === null) this.#values = next;
    return problem;
  }

  /**
   * Raises the version of our values past `version`, which a peer has for them, if that is higher.
   * The peer would otherwise ignore our changes. A peer can be ahead of us if an operator removed
   * us while we were running, or if our machine was restored from a snapshot.
   */
  overrule(version: number): void {
    if (version > this.#values.version) this.#values = this.#values.rewrittenAfter(version);
  }

  // These setters raise the version of our values, so that the change spreads with them.

  protected setInfo(info: MemberInfo): void {
    this.#info = info;
    this.#values = this.#values.withNextVersion();
  }

  protected setClusterHash(clusterHash: number): void {
    this.#clusterHash = clusterHash;
    this.#values = this.#values.withNextVersion();
  }
}
