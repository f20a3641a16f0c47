// An in-memory disk for testing that the agent's state file survives a crash at any moment (see
// src/agent/state/store.ts). It has a single directory, and a test can make it fail or hang at any
// file system call.
//
// Like a real disk, it only guarantees what has been synced: a file's content after an fsync of the
// file, and its name after an fsync of the directory. Until then, a crash could leave the old
// version, the new one, or part of a write. The disk keeps track of these possibilities, and
// `possibleContentsAfterCrash` lists them.

import { SECTOR_BYTES } from '../../../src/agent/state/state-log.ts';
import type { FileCalls, OpenFile } from '../../../src/agent/state/store.ts';

/**
 * How a call fails. With an error code, the call rejects with that code. With `stop`, the call
 * never returns, as if the machine had crashed.
 */
export type DiskFault = 'stop' | 'EIO' | 'ENOSPC' | 'EROFS' | 'EACCES';

interface Inode {
  /** The file's current content, as a running program would read it. */
  text: string;
  /** The contents that the file might have after a crash. */
  possibleTexts: Set<string>;
}

export class FragileDisk implements FileCalls {
  /** How many file system calls have been made, not counting `freeBytes`. */
  callCount = 0;
  /** The limit on the total size of all files. A `writeFile` that exceeds it fails with ENOSPC. */
  capacityBytes = Number.POSITIVE_INFINITY;
  /** Simulates short writes: a write at an offset stops after this many bytes, without an error. */
  writeBytesMax = Number.POSITIVE_INFINITY;
  #fault: DiskFault | null = null;
  /** The value of `callCount` at which the fault strikes, or -1 if none was injected. */
  #faultAtCall = -1;
  /** The current directory entries, from file name to inode. */
  #directory = new Map<string, Inode>();
  /** Each version of the directory since its last sync. A crash could leave any of them. */
  #possibleDirectories: Map<string, Inode>[];
  /** Resolves when the latest `hang` ends. It is null before the first hang. */
  #hangEnded: Promise<void> | null = null;

  /** `files` maps the names of the initial files to their contents, which count as synced. */
  constructor(files: Readonly<Record<string, string>>) {
    for (const [name, text] of Object.entries(files)) {
      this.#directory.set(name, { text, possibleTexts: new Set([text]) });
    }
    this.#possibleDirectories = [new Map(this.#directory)];
  }

  /** Lets `callsBefore` more calls succeed, and then applies `fault` to a single call. */
  inject(fault: DiskFault, callsBefore: number): void {
    this.#fault = fault;
    this.#faultAtCall = this.callCount + callsBefore;
  }

  /**
   * Opens a file in one of the three ways that the store uses:
   * - `r` opens the directory, to sync it.
   * - `r+` opens an existing file, to overwrite parts of it.
   * - Anything else creates or truncates the file.
   */
  async open(path: string, flags: string): Promise<OpenFile> {
    await this.#beginCall();
    if (flags === 'r') {
      return this.#syncOnlyHandle(() => {
        this.#possibleDirectories = [new Map(this.#directory)];
      });
    }
    const name = baseNameOf(path);
    if (flags === 'r+') return this.#openInPlace(name);
    const inode = this.#directory.get(name) ?? { text: '', possibleTexts: new Set<string>() };
    inode.text = '';
    inode.possibleTexts.add('');
    this.#directory.set(name, inode);
    this.#possibleDirectories.push(new Map(this.#directory));
    return {
      ...this.#syncOnlyHandle(() => markSynced(inode)),
      writeFile: async (text) => {
        const write = (part: string): void => {
          inode.text = part;
          inode.possibleTexts.add(part);
          // In our tests, only the store's reserve file is this large. That file merely sets disk
          // space aside and its content doesn't matter, so we skip its partial writes.
          if (part.length > 1_000_000) return;
          // A crash may leave only the start of the text, which we sample at a few lengths. It may
          // also leave a file of the right size that is full of zeros.
          for (let end = 0; end <= part.length; end += Math.max(1, Math.floor(part.length / 7))) {
            inode.possibleTexts.add(part.slice(0, end));
          }
          inode.possibleTexts.add('\0'.repeat(part.length));
        };
        await this.#beginCall(() => write(text.slice(0, text.length / 2)));
        const freeBytes = await this.freeBytes();
        write(text.slice(0, freeBytes));
        if (text.length > freeBytes) throw noSpace();
      },
    };
  }

  async rename(from: string, to: string): Promise<void> {
    await this.#beginCall();
    const inode = this.#directory.get(baseNameOf(from));
    if (inode === undefined) throw noSuchFile();
    this.#directory.delete(baseNameOf(from));
    this.#directory.set(baseNameOf(to), inode);
    this.#possibleDirectories.push(new Map(this.#directory));
  }

  async remove(path: string): Promise<void> {
    await this.#beginCall();
    this.#directory.delete(baseNameOf(path));
    this.#possibleDirectories.push(new Map(this.#directory));
  }

  async freeBytes(): Promise<number> {
    let free = this.capacityBytes;
    for (const { text } of this.#directory.values()) free -= text.length;
    return free;
  }

  /** Blocks every call except `freeBytes` until the returned function is called. */
  hang(): () => void {
    let endHang = (): void => {};
    this.#hangEnded = new Promise((resolve) => {
      endHang = resolve;
    });
    return endHang;
  }

  /**
   * Returns the contents that this file could have after a crash right now, including a sample of
   * the possible partial writes. A null in the list means that the file could be missing.
   */
  possibleContentsAfterCrash(name: string): (string | null)[] {
    const inodes = new Set(this.#possibleDirectories.map((directory) => directory.get(name)));
    return [...inodes].flatMap((inode) =>
      inode === undefined ? [null] : [...inode.possibleTexts],
    );
  }

  #openInPlace(name: string): OpenFile {
    const inode = this.#directory.get(name);
    if (inode === undefined) throw noSuchFile();
    return {
      ...this.#syncOnlyHandle(() => markSynced(inode)),
      // The store only calls this on the file that reserves disk space, whose content doesn't
      // matter.
      writeFile: () => this.#beginCall(),
      write: async (text, offset) => {
        const written = text.slice(0, this.writeBytesMax);
        const write = (): void => {
          for (const torn of tornWrites(inode.text, written, offset)) inode.possibleTexts.add(torn);
          inode.text = overwrite(inode.text, written, offset);
        };
        await this.#beginCall(write);
        write();
        return { bytesWritten: written.length };
      },
    };
  }

  /** Returns an open file that can be synced and closed, but that rejects writes. */
  #syncOnlyHandle(onSynced: () => void): OpenFile {
    const refuse = (): Promise<never> => Promise.reject(new Error('not open for this'));
    const sync = async (): Promise<void> => {
      await this.#beginCall();
      onSynced();
    };
    return {
      writeFile: refuse,
      write: refuse,
      sync,
      datasync: sync,
      close: () => this.#beginCall(),
    };
  }

  /**
   * Counts a file system call, waits while the disk hangs, and applies the injected fault if it is
   * due. Just before the fault, `applyPartialEffect` does the work that still succeeds, such as
   * writing half of the text.
   */
  async #beginCall(applyPartialEffect: () => void = () => {}): Promise<void> {
    const isFaultDue = this.callCount === this.#faultAtCall;
    this.callCount += 1;
    if (this.#hangEnded !== null) await this.#hangEnded;
    if (!isFaultDue) return;
    applyPartialEffect();
    if (this.#fault === 'stop') await new Promise(() => {});
    throw Object.assign(new Error('injected'), { code: this.#fault });
  }
}

function markSynced(inode: Inode): void {
  inode.possibleTexts = new Set([inode.text]);
}

/**
 * Returns what `content` could become if a write of `text` at `offset` were interrupted. Any subset
 * of the write's sectors may have reached the disk.
 */
export function tornWrites(content: string, text: string, offset: number): string[] {
  let outcomes = [content];
  for (let start = 0; start < text.length; start += SECTOR_BYTES) {
    const sector = text.slice(start, start + SECTOR_BYTES);
    // Each piece may or may not be written, so it doubles the number of outcomes. state-log.ts pads
    // its records with spaces. To keep the number down, we treat everything from the first sector
    // of pure padding onward as one piece.
    const isPadding = /^ +$/.test(sector);
    const piece = isPadding ? text.slice(start) : sector;
    outcomes = outcomes.flatMap((outcome) => [outcome, overwrite(outcome, piece, offset + start)]);
    if (isPadding) break;
  }
  return outcomes;
}

/** Returns `content` after a complete write of `text` at `offset`. */
export function overwrite(content: string, text: string, offset: number): string {
  return content.slice(0, offset) + text + content.slice(offset + text.length);
}

function noSuchFile(): Error {
  return Object.assign(new Error('no such file'), { code: 'ENOENT' });
}

function noSpace(): Error {
  return Object.assign(new Error('full'), { code: 'ENOSPC' });
}

function baseNameOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1);
}
