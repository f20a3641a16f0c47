// Every change to a tag is gossiped to every host, and may reload a load balancer there. This token
// bucket keeps one looping script from doing that to the whole cluster.

export const CHANGES_PER_SECOND = 5;
const BURST = 15;
/** Applications can't spend these, so a runaway program never locks the operator out. */
const RESERVED_FOR_ADMINS = 5;

export class ChangeBudget {
  #tokens = BURST;
  #refilledAtMs = Number.NEGATIVE_INFINITY;

  /** Returns false, and spends nothing, if the budget is used up. */
  spend(isAdmin: boolean, nowMs: number): boolean {
    const earned = ((nowMs - this.#refilledAtMs) / 1000) * CHANGES_PER_SECOND;
    this.#tokens = Math.min(BURST, this.#tokens + earned);
    this.#refilledAtMs = nowMs;
    if (this.#tokens - 1 < (isAdmin ? 0 : RESERVED_FOR_ADMINS)) return false;
    this.#tokens -= 1;
    return true;
  }
}
