// Tells a program why it is waiting for its agent, by calling `onTrouble` at most once per outage.
// An *outage* is a period in which the agent is unreachable or can't grant locks.

import type { ApiError, ApiUnreachable } from '../../client/http-client.ts';
import type { ObtainOptions } from './lock-source.ts';

/** How long an outage may last before we report it, unless the error is urgent. */
const WARN_AFTER_MS = 10_000;

export class TroubleReporter {
  readonly #onTrouble: ObtainOptions['onTrouble'];
  /** When the current outage began, or infinity if there is none. */
  #outageBeganAtMs = Number.POSITIVE_INFINITY;
  /** When the program stopped waiting for the agent, or infinity while it waits. */
  #stoppedWaitingAtMs = Number.POSITIVE_INFINITY;
  #hasReported = false;
  #timer: NodeJS.Timeout | undefined;

  constructor(onTrouble: ObtainOptions['onTrouble']) {
    this.#onTrouble = onTrouble;
  }

  /**
   * Records a failed attempt. Calls `onTrouble` once the outage has lasted for `WARN_AFTER_MS`, or
   * right away if `isUrgent`. An outage is reported only once.
   */
  recordFailure(error: ApiUnreachable | ApiError, isUrgent: boolean): void {
    const nowMs = performance.now();
    // If the program hasn't tried the agent for a while, the earlier outage may have ended
    // unnoticed. So we count this as a new one.
    if (nowMs - this.#stoppedWaitingAtMs > WARN_AFTER_MS) this.endOutage();
    this.#stoppedWaitingAtMs = Number.POSITIVE_INFINITY;
    this.#outageBeganAtMs = Math.min(this.#outageBeganAtMs, nowMs);
    clearTimeout(this.#timer);
    if (this.#hasReported) return;

    const report = (): void => {
      this.#hasReported = true;
      this.#onTrouble(error);
    };
    const leftMs = isUrgent ? 0 : this.#outageBeganAtMs + WARN_AFTER_MS - nowMs;
    if (leftMs <= 0) report();
    else this.#timer = setTimeout(report, leftMs).unref();
  }

  /** Records that the outage is over, so that the next one is reported again. */
  endOutage(): void {
    this.stopWaiting();
    this.#outageBeganAtMs = Number.POSITIVE_INFINITY;
    this.#hasReported = false;
  }

  /**
   * Cancels any pending report, because the program has stopped waiting. The outage may not be
   * over, so we remember when it began.
   */
  stopWaiting(): void {
    clearTimeout(this.#timer);
    this.#stoppedWaitingAtMs = performance.now();
  }
}
