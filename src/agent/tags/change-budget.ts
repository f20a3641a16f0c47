// Limits how often this host's tags can change, with a token bucket. Every change is gossiped to
// every host, and may reload a load balancer there. Without a limit, one looping script could keep
// the whole cluster busy.

export const CHANGES_PER_SECOND = 5;
/** How many tokens the bucket holds. Each change costs one. */
const TOKENS_MAX = 15;
/** Tokens that only admins can spend, so that a runaway application can't lock the operator out. */
const TOKENS_RESERVED_FOR_ADMINS = 5;

export class ChangeBudget {
  #tokens = TOKENS_MAX;
  #refilledAtMs = Number.NEGATIVE_INFINITY;

  /** Takes a token for one change. Returns false if none is available to this caller. */
  trySpend(isAdmin: boolean, nowMs: number): boolean {
    const newTokens = ((nowMs - this.#refilledAtMs) / 1000) * CHANGES_PER_SECOND;
    this.#tokens = Math.min(TOKENS_MAX, this.#tokens + newTokens);
    this.#refilledAtMs = nowMs;
    if (this.#tokens - 1 < (isAdmin ? 0 : TOKENS_RESERVED_FOR_ADMINS)) return false;
    this.#tokens -= 1;
    return true;
  }
}
