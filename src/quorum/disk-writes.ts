// Holds messages back until the state that they depend on is on disk (R5).
//
// A voter that says "accepted" and then crashes before the write has finished would come back
// without that promise. So callers queue a continuation, which runs once everything up to that
// point has been written. Only one write is in flight at a time. It starts at the end of a step,
// and whatever changes in the meantime is batched into the next one.

import type { Continuation, Step } from './step.ts';

/** With this many continuations waiting, the disk is considered to be behind. It may be hung. */
const WAITING_MAX = 1000;

export class DiskWrites {
  /**
   * The write count that is on disk. Other voters remember it, to detect a restored backup (R6).
   */
  writeCount: number;
  #isCounting = false;
  /** Each write gets a ticket, by which the driver reports that it has finished. */
  #nextTicket = 1;
  /** The write in progress, and the continuations that run when it has finished. */
  #inFlight: {
    readonly ticket: number;
    readonly writeCount: number;
    readonly after: readonly Continuation[];
  } | null = null;
  /** The continuations that need the next write. */
  #waiting: Continuation[] = [];

  constructor(writeCount: number) {
    this.writeCount = writeCount;
  }

  /**
   * Writes are only counted while this process may vote. Otherwise a process on an old disk could
   * write its way up to the count that the others remember, and pass for current.
   */
  startCounting(): void {
    this.#isCounting = true;
  }

  stopCounting(): void {
    this.#isCounting = false;
  }

  /** Makes the next write mark the state directory, so that no agent starts from it again. */
  markAbandoned(): void {
    this.writeCount = 0;
    this.stopCounting();
  }

  get isBehind(): boolean {
    return this.#waiting.length >= WAITING_MAX;
  }

  write(after: Continuation): void {
    this.#waiting.push(after);
  }

  /**
   * Queues this process's final write. Continuations that wait for earlier writes are dropped,
   * because the final state may no longer contain what they depend on.
   */
  writeLast(after: Continuation): void {
    if (this.#inFlight !== null) this.#inFlight = { ...this.#inFlight, after: [] };
    this.#waiting = [after];
  }

  /** Called at the end of a step. Returns the write to start now, or null. */
  begin(): { readonly ticket: number; readonly writeCount: number } | null {
    if (this.#inFlight !== null || this.#waiting.length === 0) return null;
    const ticket = this.#nextTicket++;
    const writeCount = this.writeCount + (this.#isCounting ? 1 : 0);
    this.#inFlight = { ticket, writeCount, after: this.#waiting };
    this.#waiting = [];
    return { ticket, writeCount };
  }

  onPersisted(ticket: number, step: Step): void {
    if (this.#inFlight?.ticket !== ticket) return;
    const { writeCount, after } = this.#inFlight;
    // Don't bring the count back if the state directory was given up during the write.
    if (this.#isCounting) this.writeCount = Math.max(this.writeCount, writeCount);
    this.#inFlight = null;
    for (const continuation of after) continuation(step);
  }
}
