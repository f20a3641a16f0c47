// The open resources of an agent, and its result. They are closed once, in reverse order.

import type { Finished } from '../base/errors.ts';
import type { AgentContext } from './context.ts';
import type { Logger } from './log/log.ts';

export class Lifetime {
  readonly #logger: Logger;
  readonly #closers: (() => unknown)[] = [];
  #hasEnded: (how: Finished) => void = () => {};
  #isEnding = false;
  /** Resolves when everything is closed after `end`. */
  readonly finished: Promise<Finished>;

  constructor(logger: Logger) {
    this.#logger = logger;
    this.finished = new Promise((resolve) => {
      this.#hasEnded = resolve;
    });
  }

  get isEnding(): boolean {
    return this.#isEnding;
  }

  /** The timer for repeated checks. It does not call back once the agent is ending, so the checks need no end of their own. */
  readonly after: AgentContext['after'] = (ms, callback) => {
    const timeout = setTimeout(() => {
      if (!this.#isEnding) callback();
    }, ms).unref();
    return () => clearTimeout(timeout);
  };

  onClose(close: () => unknown): void {
    this.#closers.push(close);
  }

  async close(): Promise<void> {
    for (const close of this.#closers.splice(0).reverse()) await close();
  }

  /** Only the first call counts. */
  async end(how: Finished): Promise<void> {
    if (this.#isEnding) return;
    this.#isEnding = true;
    if (how.code === 0) this.#logger.info({}, 'ended');
    else this.#logger.error({ reason: how.message }, 'ended');
    await this.close();
    this.#hasEnded(how);
  }
}
