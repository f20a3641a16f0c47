// Rereads the settings of a running agent. A few of them take effect at once, and the rest need a
// restart. If the new settings are invalid, the agent carries on with the old ones.

import { OperationalError } from '../base/errors.ts';
import type { AgentOptions } from '../settings/agent-options.ts';
import type { AgentLog } from './log/log.ts';

export interface ReloadResult {
  /** The names of the settings whose new values are now in effect. */
  readonly changed: readonly string[];
  /** The names of the settings whose new values only take effect after a restart. */
  readonly needsRestart: readonly string[];
  /**
   * Why the reload failed, or null if it succeeded. The text may quote the settings' values, so it
   * must only go to the log.
   */
  readonly problem: string | null;
}

interface ReloaderDependencies {
  readonly log: AgentLog;
  /** Rereads all settings. If they are invalid, it throws an Error meant for the operator. */
  readonly readOptions: () => AgentOptions;
  /**
   * Applies the reloadable settings, except the log level. Throws an OperationalError on failure.
   */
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

  /**
   * Rereads the settings and applies the reloadable ones. If the settings are invalid or can't be
   * applied, the result's `problem` says why.
   */
  async reload(): Promise<ReloadResult> {
    const { log, readOptions, apply } = this.#deps;
    let next: AgentOptions;
    try {
      next = readOptions();
    } catch (thrown) {
      return this.#reject(thrown instanceof Error ? thrown.message : String(thrown));
    }

    const differingNames = Object.keys(next.settingsForDisplay).filter(
      (name) =>
        valueText(next.settingsForDisplay, name) !==
        valueText(this.#options.settingsForDisplay, name),
    );
    const changed = differingNames.filter((name) => next.reloadable.has(name));
    const needsRestart = differingNames.filter((name) => !next.reloadable.has(name));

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

/** Returns `current` with the values of the reloadable settings taken from `next`. */
function withReloaded(current: AgentOptions, next: AgentOptions): AgentOptions {
  const reloadable = [...next.reloadable];
  const reloadedOptions = Object.fromEntries(
    reloadable.map(([, option]) => [option, next[option]]),
  );
  const reloadedSettings = Object.fromEntries(
    reloadable.map(([name]) => [name, next.settingsForDisplay[name]!]),
  );
  return {
    ...current,
    ...reloadedOptions,
    settingsForDisplay: { ...current.settingsForDisplay, ...reloadedSettings },
  };
}

function valueText(settings: AgentOptions['settingsForDisplay'], name: string): string {
  return JSON.stringify(settings[name]?.value);
}
