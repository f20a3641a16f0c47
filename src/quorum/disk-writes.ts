// Holds messages back until the state that they depend on is on disk (R5 in RULES.md). Otherwise a
// voter could say "accepted", crash, and come back having forgotten that.
//
// Callers queue a *continuation*, a callback that runs once the current state has been written. A
// write starts after the agent has handled an input (step.ts), and only one write is in flight at a
// time. Changes in the meantime are batched into the next write.

import type { Continuation, Step } from './step.ts';

/** With this many continuations waiting, we consider the disk behind, or even hung. */
const DISK_BEHIND_THRESHOLD = 1000;

export class DiskWrites {
  /**
   * How many writes we have made while allowed to vote, as stored on disk. Other voters remember
   * this count. If our disk is restored from a backup, they notice that the count has gone down
   * (R6).
   */
  writeCount: number;
  #isCounting = false;
  /** The next *ticket*, the id by which `onPersisted` recognizes a write. */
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
   * Makes later writes raise `writeCount`. Call it only once this process may vote. Otherwise a
   * process on a restored disk could reach the count that the others remember, and seem up to date.
   */
  startCounting(): void {
    this.#isCounting = true;
  }

  stopCounting(): void {
    this.#isCounting = false;
  }

  /**
   * Makes the next write store a count of 0, for a state directory that is a copy or is out of
   * date. An agent refuses to start from a state with that count.
   */
  markRetired(): void {
    this.writeCount = 0;
    this.stopCounting();
  }

  get isBehind(): boolean {
    return this.#waiting.length >= DISK_BEHIND_THRESHOLD;
  }

  /** Requests a write, and runs `continuation` once it has finished. */
  write(continuation: Continuation): void {
    this.#waiting.push(continuation);
  }

  /**
   * Queues this process's final write. It drops all earlier continuations, because the final state
   * may no longer contain what they depend on.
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
    // If `markRetired` was called during the write, the count has to stay at 0.
    if (this.#isCounting) this.writeCount = Math.max(this.writeCount, writeCount);
    this.#inFlight = null;
    for (const continuation of continuations) continuation(step);
  }
}
