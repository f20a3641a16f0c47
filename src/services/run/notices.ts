// Tells the user of `quorate run` why the command hasn't started yet.

import { Failure, suggested } from '../../cli/failure.ts';
import { escapeText, type Io } from '../../cli/output.ts';
import type { CommandLine } from '../../cli/parse.ts';
import type { RunOptions } from './run-options.ts';

/** Shorter waits are not reported, because cron would send an e-mail each time. */
const DECIDED_WITHIN_MS = 1000;

/** Prints why the command has to wait, once for each reason. */
export class Notices {
  readonly #line: CommandLine;
  readonly #io: Io;
  last = '';
  /** The next step. Null if the reason came from an agent, because the user can ask that agent for more. */
  lastHint: string | null = null;
  /** Explains how to start the command on other hosts. Printed once. */
  #advice: string;
  #timer: NodeJS.Timeout | undefined;

  constructor(line: CommandLine, io: Io, { scope, lock }: RunOptions) {
    this.#line = line;
    this.#io = io;
    this.#advice =
      lock !== null
        ? '  → it runs on the host that holds the lock: start the same command on all hosts that may run it\n'
        : scope === 'leader'
          ? '  → it runs on the host of the leader: start the same command on all hosts that may run it\n'
          : '';
  }

  report(reason: string | Failure, isBrief: boolean): void {
    const isFailure = reason instanceof Failure;
    const words = isFailure ? reason.message : reason;
    // The details of the error can change while an agent starts, so only compare its first part.
    const [short = ''] = isFailure ? words.split(/[;\n]/) : [words];
    if (short === this.last) return;
    this.last = short;
    this.lastHint = isFailure ? reason.hint : null;
    this.discard();
    const print = (): void => {
      const hint = isFailure
        ? `  → ${escapeText(suggested(this.#line, reason.hint))}\n`
        : this.#advice;
      if (!isFailure) this.#advice = '';
      this.#io.err.write(
        `quorate: waiting: ${words.split('\n').map(escapeText).join('\n')}\n${hint}`,
      );
    };
    if (isBrief) this.#timer = setTimeout(print, DECIDED_WITHIN_MS);
    else print();
  }

  /** Drops a reason that was not printed yet. */
  discard(): void {
    clearTimeout(this.#timer);
  }
}
