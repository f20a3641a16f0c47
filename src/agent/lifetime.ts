// Tracks what an agent has opened, and closes it all exactly once, in reverse order.

import type { AgentExit } from '../base/errors.ts';
import type { AgentContext } from './context.ts';
import type { Logger } from './log/log.ts';

export class Lifetime {
  readonly #logger: Logger;
  readonly #closers: (() => unknown)[] = [];
  #resolveFinished: (result: AgentExit) => void = () => {};
  #isEnding = false;
  /** Resolves once `end` has closed everything. */
  readonly finished: Promise<AgentExit>;

  constructor(logger: Logger) {
    this.#logger = logger;
    this.finished = new Promise((resolve) => {
      this.#resolveFinished = resolve;
    });
  }

  get isEnding(): boolean {
    return this.#isEnding;
  }

  /**
   * Starts a timer that doesn't fire once the agent is ending. Periodic tasks use it, so that they
   * stop by themselves.
   */
  readonly after: AgentContext['after'] = (ms, callback) => {
    const timeout = setTimeout(() => {
      if (!this.#isEnding) callback();
    }, ms).unref();
    return () => clearTimeout(timeout);
  };

  /** Registers a function that closes a resource. The function may be asynchronous. */
  onClose(close: () => unknown): void {
    this.#closers.push(close);
  }

  /** Closes the registered resources one after another, the newest first. */
  async close(): Promise<void> {
    for (const close of this.#closers.splice(0).reverse()) await close();
  }

  /**
   * Logs that the agent has ended, closes everything, and resolves `finished` with `result`.
   * Further calls have no effect.
   */
  async end(result: AgentExit): Promise<void> {
    if (this.#isEnding) return;
    this.#isEnding = true;

    if (result.code === 0) this.#logger.info({}, 'ended');
    else this.#logger.error({ reason: result.message }, 'ended');
    await this.close();
    this.#resolveFinished(result);
  }
}
