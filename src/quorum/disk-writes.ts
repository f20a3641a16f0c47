// Holds messages back until the state that they depend on is on disk (R5).
//
// A voter that says "accepted" and then crashes before the write has finished would come back
// without that promise. So callers queue a *continuation*, a callback that runs once the current
// state has been written. Only one write is in flight at a time. It starts at the end of a step,
// and whatever changes in the meantime is batched into the next one.

import type { Continuation, Step } from './step.ts';

/** With this many continuations waiting, the disk is considered to be behind. It may be hung. */
const WAITING_MAX = 1000;

export class DiskWrites {
  /**
   * The number of writes, as stored on disk. Other voters remember it, so that they notice if our
   * disk is restored from a backup (R6).
   */
  writeCount: number;
  #isCounting = false;
  /** The next *ticket*, the id by which the driver reports that a write has finished. */
  #nextTicket = 1;
  /** The write in progress, and the continuations that run when it has finished. */
  #inFlight: {
    readonly ticket: number;
    readonly writeCount: number;
    readonly continuations: readonly Continuation[];
  } | null = null;
  /** The continuations that need the next write. */
  #waiting: Continuation[] = [];

  constructor(writeCount: number) {
    this.writeCount = writeCount;
  }

  /**
   * Makes later writes raise `writeCount`. We only count while this process may vote. Otherwise a
   * process on an old disk could reach the count that the others remember, and seem up to date.
   */
  startCounting(): void {
    this.#isCounting = true;
  }

  stopCounting(): void {
    this.#isCounting = false;
  }

  /**
   * Makes the next write store a count of 0. Agents refuse to start from such a state directory.
   */
  markAbandoned(): void {
    this.writeCount = 0;
    this.stopCounting();
  }

  get isBehind(): boolean {
    return this.#waiting.length >= WAITING_MAX;
  }

  /** Requests a write, and runs `continuation` once it has finished. */
  write(continuation: Continuation): void {
    this.#waiting.push(continuation);
  }

  /**
   * Queues this process's final write. Continuations that wait for earlier writes are dropped,
   * because the final state may no longer contain what they depend on.
   */
  writeLast(continuation: Continuation): void {
    if (this.#inFlight !== null) this.#inFlight = { ...this.#inFlight, continuations: [] };
    this.#waiting = [continuation];
  }

  /** Returns the write to start now, or null if none is needed or one is already in flight. */
  startNextWrite(): { readonly ticket: number; readonly writeCount: number } | null {
    if (this.#inFlight !== null || this.#waiting.length === 0) return null;
    const ticket = this.#nextTicket++;
    const writeCount = this.writeCount + (this.#isCounting ? 1 : 0);
    this.#inFlight = { ticket, writeCount, continuations: this.#waiting };
    this.#waiting = [];
    return { ticket, writeCount };
  }

  /** Completes the write with this ticket, and runs its continuations. */
  onPersisted(ticket: number, step: Step): void {
    if (this.#inFlight?.ticket !== ticket) return;
    const { writeCount, continuations } = this.#inFlight;
    // If `markAbandoned` was called during the write, the count has to stay at 0.
    if (this.#isCounting) this.writeCount = Math.max(this.writeCount, writeCount);
    this.#inFlight = null;
    for (const continuation of continuations) continuation(step);
  }
}
