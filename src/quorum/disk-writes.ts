// Delays messages until the state that they depend on is on disk (R5): a continuation runs when everything up to its call has been
// written. There is one write at a time, started at the end of a step. Changes in the meantime are combined into the next write.

import type { Continuation, Step } from './step.ts';

/** The maximum number of waiting continuations, in case the disk hangs. */
const WAITING_MAX = 1000;

export class DiskWrites {
  /** The number in the state on disk. Others remember it, to detect a restored state directory (R6). */
  writeCount: number;
  /** Writes only count while this process may vote. Otherwise, restarts with an old state would reach the number that others remember. */
  isCounting = false;
  #nextTicket = 1;
  #inFlight: {
    readonly ticket: number;
    readonly writeCount: number;
    readonly after: readonly Continuation[];
  } | null = null;
  #waiting: Continuation[] = [];

  constructor(writeCount: number) {
    this.writeCount = writeCount;
  }

  /** Marks this state directory, so that no agent starts with it again. */
  giveUp(): void {
    this.writeCount = 0;
    this.isCounting = false;
  }

  get isBehind(): boolean {
    return this.#waiting.length >= WAITING_MAX;
  }

  write(after: Continuation): void {
    this.#waiting.push(after);
  }

  /** Writes the last state of this run. Whatever waits for earlier writes is dropped, because this state may not contain it. */
  writeLast(after: Continuation): void {
    if (this.#inFlight !== null) this.#inFlight = { ...this.#inFlight, after: [] };
    this.#waiting = [after];
  }

  /** Called at the end of a step. Returns the write to start now, or null. */
  begin(): { readonly ticket: number; readonly writeCount: number } | null {
    if (this.#inFlight !== null || this.#waiting.length === 0) return null;
    const ticket = this.#nextTicket++;
    const writeCount = this.writeCount + (this.isCounting ? 1 : 0);
    this.#inFlight = { ticket, writeCount, after: this.#waiting };
    this.#waiting = [];
    return { ticket, writeCount };
  }

  persisted(ticket: number, step: Step): void {
    if (this.#inFlight?.ticket !== ticket) return;
    const { writeCount, after } = this.#inFlight;
    // Do not restore the count if the state directory was given up during the write.
    if (this.isCounting) this.writeCount = Math.max(this.writeCount, writeCount);
    this.#inFlight = null;
    for (const continuation of after) continuation(step);
  }
}
