// Tells a program why it is waiting for its agent, once per outage: right away if it's urgent, and
// otherwise only if the outage lasts.

import type { ApiError, ApiUnreachable } from '../../client/http-client.ts';
import type { ObtainOptions } from './lock-source.ts';

/** An agent that we've heard from may be down or cut off for this long before we warn. */
const WARN_AFTER_MS = 10_000;

export class TroubleReporter {
  readonly #onTrouble: ObtainOptions['onTrouble'];
  #sinceMs = Number.POSITIVE_INFINITY;
  #pausedAtMs = Number.POSITIVE_INFINITY;
  #hasReported = false;
  #timer: NodeJS.Timeout | undefined;

  constructor(onTrouble: ObtainOptions['onTrouble']) {
    this.#onTrouble = onTrouble;
  }

  report(error: ApiUnreachable | ApiError, isUrgent: boolean): void {
    const nowMs = performance.now();
    // We haven't asked for a while, so this may well be a new outage.
    if (nowMs - this.#pausedAtMs > WARN_AFTER_MS) this.end();
    this.#pausedAtMs = Number.POSITIVE_INFINITY;
    this.#sinceMs = Math.min(this.#sinceMs, nowMs);
    clearTimeout(this.#timer);
    if (this.#hasReported) return;

    const report = (): void => {
      this.#hasReported = true;
      this.#onTrouble(error);
    };
    const leftMs = isUrgent ? 0 : this.#sinceMs + WARN_AFTER_MS - nowMs;
    if (leftMs <= 0) report();
    else this.#timer = setTimeout(report, leftMs).unref();
  }

  /** The outage is over. */
  end(): void {
    this.pause();
    this.#sinceMs = Number.POSITIVE_INFINITY;
    this.#hasReported = false;
  }

  /** The program has stopped waiting, though the outage may not be over. */
  pause(): void {
    clearTimeout(this.#timer);
    this.#pausedAtMs = performance.now();
  }
}
