// Keeps the result of each alert hook's last run in the state directory. To expose a broken hook,
// each voter sends test messages until its hook has succeeded (alerts.ts). Without this file, a
// voter would test again after every restart, and a rolling restart would fill the operator's
// inbox.
//
// We ignore read and write errors, because a lost result only costs one more test.

import { readFileSync, statSync } from 'node:fs';
import { utimes } from 'node:fs/promises';
import { join } from 'node:path';
import { replaceDurably, SYSTEM_FILE_CALLS } from '../../agent/state/store.ts';
import { type Checked, list, object, orNull, text } from '../../base/schema.ts';
import { parseSentence } from '../problems/peer-reports.ts';

/** Validates the file. `hook` is only a hash of the command, since commands may contain secrets. */
const parseResults = list(object({ hook: text(8), failure: orNull(parseSentence) }), 1000);
export type HookResults = Checked<typeof parseResults>;

export class ResultFile {
  /** The results saved before this agent started, and the file's age at startup. */
  readonly atStartup: { readonly results: HookResults; readonly ageMs: number } = {
    results: [],
    ageMs: 0,
  };
  readonly #path: string | null;
  #writeQueue = Promise.resolve();

  constructor(stateDir: string | null) {
    this.#path = stateDir === null ? null : join(stateDir, 'hooks.json');
    if (this.#path === null) return;
    try {
      const results = parseResults(JSON.parse(readFileSync(this.#path, 'utf8'))) ?? [];
      this.atStartup = { results, ageMs: Math.max(0, Date.now() - statSync(this.#path).mtimeMs) };
    } catch {}
  }

  save(results: HookResults): void {
    this.#queueWrite((path) =>
      replaceDurably(SYSTEM_FILE_CALLS, path, `${JSON.stringify(results)}\n`),
    );
  }

  /**
   * Updates the file's modification time. We call this regularly, so the next agent can tell from
   * the file's age how long this host was down. If all hosts lose power, that is the only record.
   */
  touch(): void {
    this.#queueWrite((path) => utimes(path, new Date(), new Date()));
  }

  /** Runs writes one at a time, so that a hung disk can't block Node's whole thread pool. */
  #queueWrite(action: (path: string) => Promise<void>): void {
    const path = this.#path;
    if (path !== null) this.#writeQueue = this.#writeQueue.then(() => action(path)).catch(() => {});
  }
}
