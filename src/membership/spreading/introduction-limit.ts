// Limits the `who` and `hello` packets that we send in reply (introductions.ts), so that nobody can
// use this agent to flood another host. Known and unknown senders have separate quotas, so a flood
// from unknown ones can't crowd out the members.

import { type Incarnation, shortKeyOf } from '../../base/pure/hash.ts';
import { LONG_AGO } from '../../base/pure/monotonic.ts';
import type { GossipStep } from '../messages.ts';

/**
 * The quota for unknown senders. The quota for known senders is larger by one packet per member.
 */
const PACKETS_PER_INTERVAL = 64;
/** How long we wait for an answer before we ask the same sender `who` again. */
const WHO_RETRY_MS = 50;
const ASKED_SENDERS_MAX = 1024;

export class RateLimit {
  #remaining = { unknown: 0, known: 0 };
  #refillAt = 0;
  readonly #askedAt = new Map<number, number>();

  /** Resets both quotas, at most once per interval. */
  refill(memberCount: number, intervalMs: number, now: number): void {
    if (now < this.#refillAt) return;
    this.#refillAt = now + intervalMs;
    this.#remaining = { unknown: PACKETS_PER_INTERVAL, known: PACKETS_PER_INTERVAL + memberCount };
  }

  /** Takes one packet from a quota. If the quota is used up, counts a drop and returns false. */
  trySpend(quota: 'unknown' | 'known', step: GossipStep): boolean {
    if (this.#remaining[quota] === 0) {
      step.drop('too-many-questions');
      return false;
    }
    this.#remaining[quota] -= 1;
    return true;
  }

  /** Like `trySpend`, but also returns false if we have only just asked this sender. */
  trySpendOnWho(sender: Incarnation, step: GossipStep): boolean {
    const askedAt = this.#askedAt.get(shortKeyOf(sender)) ?? LONG_AGO;
    if (step.now - askedAt < WHO_RETRY_MS || !this.trySpend('unknown', step)) return false;
    if (this.#askedAt.size === ASKED_SENDERS_MAX) this.#askedAt.clear();
    this.#askedAt.set(shortKeyOf(sender), step.now);
    return true;
  }
}
