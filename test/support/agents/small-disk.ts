// A disk of a few megabytes that a test can fill up or make read-only. It's a tmpfs in a private
// mount namespace, so the rest of the machine doesn't see it.
//
// A *holder* process keeps that namespace alive, and we reach the files through its /proc/PID/root.
// The holder exits when its stdin closes, so it doesn't outlive the test process.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readdirSync, readFileSync, rmSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { type Argv, command } from '../netlab/command.ts';

const MOUNT_AND_HOLD = 'mount -t tmpfs -o size=8m disk /mnt && echo made && exec cat';
/**
 * A script that makes the disk read-only. The tmpfs itself can't be remounted while files on it are
 * open for writing, so the script remounts a bind mount instead. That remount still fails while a
 * write is in progress, so the script retries.
 */
const MAKE_READ_ONLY =
  'mount --bind /mnt /mnt && for try in $(seq 100); do mount -o remount,bind,ro /mnt && exit; sleep 0.1; done; exit 1';

export class SmallDisk {
  /** Where the disk is mounted, for processes that were started with `commandPrefix`. */
  readonly path = '/mnt';
  readonly #holder: ChildProcess;

  private constructor(holder: ChildProcess) {
    this.#holder = holder;
  }

  static async open(): Promise<SmallDisk> {
    const holder = spawn('unshare', ['--mount', '/bin/sh', '-c', MOUNT_AND_HOLD], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    await once(holder.stdout, 'data');
    return new SmallDisk(holder);
  }

  /**
   * Put this before a command to let it see the disk. The command keeps its process id. Each
   * command gets its own copy of the mount namespace, so `makeReadOnlyFor` doesn't affect the
   * others.
   */
  get commandPrefix(): Argv {
    return ['nsenter', '--target', String(this.#holder.pid), '--mount', 'unshare', '--mount'];
  }

  /** Reads a file on the disk. `path` includes the mount point, as in `/mnt/file`. */
  read(path: string): string {
    return readFileSync(`/proc/${this.#holder.pid}/root${path}`, 'utf8');
  }

  /** Removes all files. No process may be using them. */
  wipe(): void {
    const root = `/proc/${this.#holder.pid}/root${this.path}`;
    for (const name of readdirSync(root)) rmSync(join(root, name), { recursive: true });
  }

  /** Uses up all free space with a filler file. */
  fill(): void {
    writeUntilFull(this.#fillerPath);
  }

  /** Undoes `fill`. */
  makeRoom(): void {
    rmSync(this.#fillerPath, { force: true });
  }

  /** Makes the disk read-only for the process `pid`, which was started with `commandPrefix`. */
  async makeReadOnlyFor(pid: number): Promise<void> {
    await command(['nsenter', '--target', String(pid), '--mount', '/bin/sh', '-c', MAKE_READ_ONLY]);
  }

  async close(): Promise<void> {
    this.#holder.stdin?.end();
    if (this.#holder.exitCode === null) await once(this.#holder, 'exit');
  }

  get #fillerPath(): string {
    return `/proc/${this.#holder.pid}/root${this.path}/filler`;
  }
}

/** Writes to `path` in ever smaller chunks, until the disk has no room for even one more byte. */
function writeUntilFull(path: string): void {
  const file = openSync(path, 'w');
  for (let chunkBytes = 65_536; chunkBytes > 0; ) {
    try {
      writeSync(file, Buffer.alloc(chunkBytes));
    } catch {
      chunkBytes >>= 1;
    }
  }
  closeSync(file);
}
