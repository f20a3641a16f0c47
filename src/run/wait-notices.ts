// Tells the user of `quorate run` why the command hasn't started yet.

import { Failure } from '../cli/failure.ts';
import { escapeText, type Io } from '../cli/output.ts';

/**
 * How long we hold back the notice for a wait that should be brief. Otherwise cron would send an
 * email for every run.
 */
const NOTICE_DELAY_MS = 1000;

/** Prints why the command has to wait, whenever the reason changes. */
export class WaitNotices {
  readonly #io: Io;
  /** The latest reason, for the error message after a timeout. */
  lastReason = '';
  /** The hint that came with `lastReason`, or null if that reason wasn't a `Failure`. */
  lastHint: string | null = null;

  #timer: NodeJS.Timeout | undefined;

  constructor(io: Io) {
    this.#io = io;
  }

  /**
   * Prints a reason for waiting, unless it repeats the last one. With `isLikelyBrief`, we print it
   * only if it still applies after `NOTICE_DELAY_MS`. `plainHint` is used if `reason` is a string.
   * A `Failure` has its own hint.
   */
  report(reason: string | Failure, isLikelyBrief: boolean, plainHint = ''): void {
    const isFailure = reason instanceof Failure;
    const message = isFailure ? reason.message : reason;
    // An error's details can change while an agent starts, so compare only its first line.
    const [summary = ''] = message.split('\n');
    if (summary === this.lastReason) return;
    this.lastReason = summary;
    this.lastHint = isFailure ? reason.hint : null;
    this.cancelPending();

    const print = (): void => {
      const hint = isFailure ? reason.hint : plainHint;
      const hintLine = hint === '' ? '' : `  → ${escapeText(hint)}\n`;
      this.#io.err.write(
        `quorate: waiting: ${message.split('\n').map(escapeText).join('\n')}\n${hintLine}`,
      );
    };
    if (isLikelyBrief) this.#timer = setTimeout(print, NOTICE_DELAY_MS);
    else print();
  }

  /** Drops a reason that hasn't been printed yet. */
  cancelPending(): void {
    clearTimeout(this.#timer);
  }
}
