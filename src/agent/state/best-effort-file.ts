// A small JSON file in the state directory, for what should survive a restart but may be lost: errors are ignored, and writes are not synced.

import { readFileSync } from 'node:fs';
import { rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Schema } from '../../base/schema.ts';

const WRITE_AFTER_MS = 1000;

export class BestEffortFile<T> {
  /** What the previous run has written last. Null: nothing valid. */
  readonly earlier: T | null;
  readonly #path: string | null;
  #next: T | undefined;
  #writing: Promise<void> | null = null;
  #timer: NodeJS.Timeout | undefined;

  /** Without a directory, nothing is kept. */
  constructor(dir: string | null, file: string, schema: Schema<T>) {
    this.#path = dir === null ? null : join(dir, file);
    this.earlier = this.#path === null ? null : (read(this.#path, schema) ?? null);
  }

  /** Many changes within a second are one write. */
  write(value: T): void {
    this.#next = value;
    this.#timer ??= setTimeout(() => void this.idle(), WRITE_AFTER_MS).unref();
  }

  /** Resolves when everything so far is written, or lost. */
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
