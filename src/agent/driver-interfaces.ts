// The driver's view of the outside world. The agent implements these interfaces with real sockets,
// files and clocks, and the simulator implements them with fake ones.

import type { Address, DurableState, Effect, MonotonicMs } from '../quorum/index.ts';

export type { ExchangeAnswer, Receiver, Transport } from '../network/transport/index.ts';

/** Leases and timeouts never depend on the wall clock. */
export interface Clock {
  nowMs(): MonotonicMs;
  /**
   * Milliseconds since boot, including time spent suspended. It has a resolution of 10 ms on Linux,
   * and equals `nowMs` elsewhere. The lease goes by whichever of the two clocks has advanced
   * further (R1), while timeouts only use `nowMs`.
   */
  bootMs(): number;
  /** Converts a monotonic instant to Unix time, according to this host's current wall clock. */
  wallClockMs(instant: MonotonicMs): number;
}

/** A single timer. Arming it again replaces the previous deadline. */
export interface Timer {
  arm(at: MonotonicMs, fire: () => void): void;
  disarm(): void;
}

export interface Store {
  /** Calls `done(null)` once the state is durable. Writes happen one at a time, in order. */
  save(state: DurableState, done: (problem: string | null) => void): void;
}

/** The commands that run under this agent's lease (R4). */
export interface Workloads {
  /**
   * Stops them all, and calls `ended(true)` once they are dead. If that takes a second longer than
   * `stopMs`, it calls `ended(false)` first.
   */
  stop(request: StopRequest, ended: (areDead: boolean) => void): void;
}

export type StopRequest = Pick<
  Extract<Effect, { kind: 'stop-workloads' }>,
  'sessionNumber' | 'stopMs'
>;

/** Resolves names. Results are not cached. */
export interface Resolver {
  /** `seed` is HOST, HOST:PORT, ADDRESS or [ADDRESS]:PORT. The results are in canonical form. */
  resolve(
    seed: string,
    done: (addresses: readonly Address[], problem: string | null) => void,
  ): void;
}
