// Rereads the settings of a running agent. A few of them take effect at once, and the rest need a
// restart. If the new settings are invalid, the agent carries on with the old ones.

import { OperationalError } from '../base/errors.ts';
import type { AgentOptions } from '../settings/agent-options.ts';
import type { AgentLog } from './log/log.ts';

export interface ReloadResult {
  readonly changed: readonly string[];
  readonly needsRestart: readonly string[];
  /** Why the new settings were rejected, or null. It may quote them, so it's only for the log. */
  readonly problem: string | null;
}

interface ReloaderDependencies {
  readonly log: AgentLog;
  /** Throws an Error whose message is meant for the operator. */
  readonly readOptions: () => AgentOptions;
  /** Applies the settings that can be reloaded. Throws an OperationalError. */
  readonly apply: (options: AgentOptions) => Promise<void>;
}

export class Reloader {
  readonly #deps: ReloaderDependencies;
  #options: AgentOptions;
  #hasFailed = false;

  constructor(options: AgentOptions, deps: ReloaderDependencies) {
    this.#options = options;
    this.#deps = deps;
  }

  /** The options that are in effect. */
  get options(): AgentOptions {
    return this.#options;
  }

  /** Whether the last reload failed. */
  get hasFailed(): boolean {
    return this.#hasFailed;
  }

  async reload(): Promise<ReloadResult> {
    const { log, readOptions, apply } = this.#deps;
    let next: AgentOptions;
    try {
      next = readOptions();
    } catch (thrown) {
      return this.#reject(thrown instanceof Error ? thrown.message : String(thrown));
    }

    const differing = Object.keys(next.settings).filter(
      (name) => valueText(next.settings, name) !== valueText(this.#options.settings, name),
    );
    const changed = differing.filter((name) => next.reloadable.has(name));
    const needsRestart = differing.filter((name) => !next.reloadable.has(name));

    try {
      await apply(next);
    } catch (thrown) {
      if (!(thrown instanceof OperationalError)) throw thrown;
      return this.#reject(`${thrown.message}; ${thrown.hint}`);
    }
    if (changed.includes('log-level')) log.setLevel(next.logLevel);

    this.#options = withReloaded(this.#options, next);
    this.#hasFailed = false;
    log.logger.info({ changed, needsRestart }, 'reloaded');
    return { changed, needsRestart, problem: null };
  }

  #reject(problem: string): ReloadResult {
    this.#hasFailed = true;
    return { changed: [], needsRestart: [], problem };
  }
}

/** Takes what can be reloaded from `next`, and the rest from `current`. */
function withReloaded(current: AgentOptions, next: AgentOptions): AgentOptions {
  const reloadable = [...next.reloadable];
  const values = Object.fromEntries(reloadable.map(([, option]) => [option, next[option]]));
  const shown = Object.fromEntries(reloadable.map(([name]) => [name, next.settings[name]!]));
  return { ...current, ...values, settings: { ...current.settings, ...shown } };
}

function valueText(settings: AgentOptions['settings'], name: string): string {
  return JSON.stringify(settings[name]?.value);
}
