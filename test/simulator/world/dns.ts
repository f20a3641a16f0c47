// The simulated DNS. It has no cache, and can be taken down.

import type { Resolver } from '../../../src/agent/driver-interfaces.ts';
import { type Address, address, type Random } from '../../../src/quorum/index.ts';
import type { Scheduler } from './scheduler.ts';

/** How long a lookup takes while DNS is up. */
const ANSWER_MS = { from: 0.3, to: 8 } as const;
/** How long a lookup takes to fail while DNS is down. */
const LOOKUP_TIMEOUT_MS = 2000;

export class SimulatedDns implements Resolver {
  readonly #scheduler: Scheduler;
  readonly #random: Random;
  readonly #addresses = new Map<string, Address[]>();
  isDown = false;
  /**
   * A fixed lookup time that replaces the random ANSWER_MS, for step-by-step tests
   * (script/cluster.ts). Setting it also makes us treat unknown names as literal addresses.
   */
  fixedAnswerMs: number | null = null;

  constructor(scheduler: Scheduler, random: Random) {
    this.#scheduler = scheduler;
    this.#random = random;
  }

  /** Replaces the addresses that this name resolves to. */
  set(name: string, addresses: readonly Address[]): void {
    this.#addresses.set(name, addresses.slice());
  }

  resolve(
    seed: string,
    done: (addresses: readonly Address[], problem: string | null) => void,
  ): void {
    if (this.isDown) {
      this.#scheduler.schedule(LOOKUP_TIMEOUT_MS, () => done([], `EAI_AGAIN ${seed}`));
      return;
    }
    const answerMs = this.fixedAnswerMs ?? this.#random.between(ANSWER_MS.from, ANSWER_MS.to);
    this.#scheduler.schedule(answerMs, () => {
      const addresses =
        this.#addresses.get(seed) ?? (this.fixedAnswerMs === null ? undefined : [address(seed)]);
      if (addresses === undefined) done([], `ENOTFOUND ${seed}`);
      else done(addresses.slice(), null);
    });
  }
}
