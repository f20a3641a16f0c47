// Limits introductions, so that nobody can use this agent to flood another host. Known members have
// a budget of their own, which a flood from unknown senders can't use up.

import { type Incarnation, shortKeyOf } from '../../base/pure/hash.ts';
import { LONG_AGO } from '../../base/pure/monotonic.ts';
import type { GossipStep } from '../messages.ts';

/** Per base interval. Known members get this many, plus one each. */
const BUDGET = 64;
/** Within this time, the answer to our last `who` may still be on its way. */
const WHO_GAP_MS = 50;
const REMEMBERED_MAX = 1024;

export class RateLimit {
  #left = { unknown: 0, known: 0 };
  #refillAt = 0;
  readonly #askedAt = new Map<number, number>();

  refill(memberCount: number, intervalMs: number, now: number): void {
    if (now < this.#refillAt) return;
    this.#refillAt = now + intervalMs;
    this.#left = { unknown: BUDGET, known: BUDGET + memberCount };
  }

  /** Spends one packet from the budget, if there is any left. */
  allow(whom: 'unknown' | 'known', step: GossipStep): boolean {
    if (this.#left[whom] === 0) {
      step.drop('too-many-questions');
      return false;
    }
    this.#left[whom] -= 1;
    return true;
  }

  allowWho(sender: Incarnation, step: GossipStep): boolean {
    const askedAt = this.#askedAt.get(shortKeyOf(sender)) ?? LONG_AGO;
    if (step.now - askedAt < WHO_GAP_MS || !this.allow('unknown', step)) return false;
    if (this.#askedAt.size === REMEMBERED_MAX) this.#askedAt.clear();
    this.#askedAt.set(shortKeyOf(sender), step.now);
    return true;
  }
}
