// The interfaces through which the driver (driver.ts) connects the protocol's state machine to the
// outside world. The agent implements them with real sockets, files and clocks, and the simulator
// with fake ones.

import type { Address, DurableState, Effect, MonotonicMs } from '../quorum/index.ts';

export type { ExchangeAnswer, Receiver, Transport } from '../network/transport/index.ts';

/** The clocks that the agent reads. Leases and timeouts never depend on the wall clock. */
export interface Clock {
  /** Returns the monotonic time. */
  nowMs(): MonotonicMs;
  /**
   * Returns the milliseconds since boot, including time spent suspended. This clock has a
   * resolution of 10 ms on Linux, and equals `nowMs` elsewhere. A lease expires as soon as it has
   * run out by either `nowMs` or `bootMs` (R1 in quorum/RULES.md). Timeouts only use `nowMs`.
   */
  bootMs(): number;
  /** Converts a monotonic instant to Unix time, according to this host's current wall clock. */
  wallClockMs(instant: MonotonicMs): number;
}

/** A single timer. Arming it again replaces the previous deadline. */
export interface Timer {
  arm(deadline: MonotonicMs, fire: () => void): void;
  disarm(): void;
}

export interface Store {
  /**
   * Writes the state to disk. `done` gets null once the state is durable, or the reason for a
   * failure. Writes happen one at a time, in order.
   */
  save(state: DurableState, done: (problem: string | null) => void): void;
}

/** The services, commands and programs that run under our lease (R4 in quorum/RULES.md). */
export interface Workloads {
  /**
   * Stops all workloads, and calls `onEnded(true)` once they are dead. If any is still alive after
   * `stopMs` plus a second, this calls `onEnded(false)`, and keeps waiting.
   */
  stop(request: StopRequest, onEnded: (areDead: boolean) => void): void;
}

export type StopRequest = Pick<
  Extract<Effect, { kind: 'stop-workloads' }>,
  'sessionNumber' | 'stopMs'
>;

/** Resolves host names to addresses. Results are not cached. */
export interface Resolver {
  /**
   * Looks up `seed`, a peer to join: HOST, HOST:PORT, ADDRESS or [ADDRESS]:PORT. `done` gets its
   * addresses in canonical form, or the reason for a failure.
   */
  resolve(
    seed: string,
    done: (addresses: readonly Address[], problem: string | null) => void,
  ): void;
}
