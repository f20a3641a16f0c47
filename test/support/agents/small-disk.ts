// A disk of a few megabytes that a test can fill up or make read-only. It's a tmpfs in a private
// mount namespace, so no other process sees it, and it disappears with the process that created it.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readdirSync, readFileSync, rmSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { type Argv, command } from '../netlab/command.ts';

const MAKE = 'mount -t tmpfs -o size=8m disk /mnt && echo made && exec cat';
/**
 * A disk with open files can't be remounted, so we use a bind mount. Even that is busy while a file
 * is being written, hence the retries.
 */
const MAKE_READ_ONLY =
  'mount --bind /mnt /mnt && for try in $(seq 100); do mount -o remount,bind,ro /mnt && exit; sleep 0.1; done; exit 1';

export class SmallDisk {
  /** The path for processes that run `inside`. */
  readonly path = '/mnt';
  readonly #holder: ChildProcess;

  private constructor(holder: ChildProcess) {
    this.#holder = holder;
  }

  static async open(): Promise<SmallDisk> {
    const holder = spawn('unshare', ['--mount', '/bin/sh', '-c', MAKE], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    await once(holder.stdout, 'data');
    return new SmallDisk(holder);
  }

  /**
   * A command prefix that makes the disk visible, under the same pid. The command gets its own
   * mount namespace, for `makeReadOnlyFor`.
   */
  get inside(): Argv {
    return ['nsenter', '--target', String(this.#holder.pid), '--mount', 'unshare', '--mount'];
  }

  /** Reads a file by the path that it has `inside`. */
  read(path: string): string {
    return readFileSync(`/proc/${this.#holder.pid}/root${path}`, 'utf8');
  }

  /** Removes all files. No process may be using them. */
  wipe(): void {
    const root = `/proc/${this.#holder.pid}/root${this.path}`;
    for (const name of readdirSync(root)) rmSync(join(root, name), { recursive: true });
  }

  fill(): void {
    fill(this.#filler);
  }

  makeRoom(): void {
    rmSync(this.#filler, { force: true });
  }

  /** Makes the disk read-only for the process `pid`, which must be running `inside`. */
  async makeReadOnlyFor(pid: number): Promise<void> {
    await command(['nsenter', '--target', String(pid), '--mount', '/bin/sh', '-c', MAKE_READ_ONLY]);
  }

  async close(): Promise<void> {
    this.#holder.stdin?.end();
    if (this.#holder.exitCode === null) await once(this.#holder, 'exit');
  }

  get #filler(): string {
    return `/proc/${this.#holder.pid}/root${this.path}/filler`;
  }
}

/** Fills the disk completely. */
function fill(path: string): void {
  const file = openSync(path, 'w');
  for (let bytes = 65_536; bytes > 0; ) {
    try {
      writeSync(file, Buffer.alloc(bytes));
    } catch {
      bytes >>= 1;
    }
  }
  closeSync(file);
}
