// A small JSON file in the state directory, for data that is nice to have after a restart but safe
// to lose. Writes aren't synced, and errors are ignored.

import { readFileSync } from 'node:fs';
import { rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Schema } from '../../base/schema.ts';

const WRITE_AFTER_MS = 1000;

export class BestEffortFile<T> {
  /** What the previous run wrote last, or null if there is nothing valid. */
  readonly earlier: T | null;
  readonly #path: string | null;
  #next: T | undefined;
  #writing: Promise<void> | null = null;
  #timer: NodeJS.Timeout | undefined;

  /** Without a directory, nothing is stored. */
  constructor(dir: string | null, file: string, schema: Schema<T>) {
    this.#path = dir === null ? null : join(dir, file);
    this.earlier = this.#path === null ? null : (read(this.#path, schema) ?? null);
  }

  /** Changes within the same second are coalesced into one write. */
  write(value: T): void {
    this.#next = value;
    this.#timer ??= setTimeout(() => void this.idle(), WRITE_AFTER_MS).unref();
  }

  /** Resolves once everything so far has been written, or has failed to be. */
  async idle(): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#writing ??= this.#write().finally(() => {
      this.#writing = null;
    });
    await this.#writing;
  }

  async #write(): Promise<void> {
    const path = this.#path;
    while (path !== null && this.#next !== undefined) {
      const text = `${JSON.stringify(this.#next)}\n`;
      this.#next = undefined;
      const temporary = `${path}.tmp`;
      await writeFile(temporary, text, { mode: 0o600 })
        .then(() => rename(temporary, path))
        .catch(() => {});
    }
  }
}

function read<T>(path: string, schema: Schema<T>): T | undefined {
  try {
    return schema(JSON.parse(readFileSync(path, 'utf8')));
  } catch {
    return undefined;
  }
}
