// An in-memory disk that only guarantees what has been synced: a file's content after its fsync,
// and its name after the directory's. It can fail or hang at any call, and `survivors` lists
// everything that a crash could leave behind in a file.

import { SECTOR_BYTES } from '../../../src/agent/state/state-log.ts';
import type { FileCalls, OpenFile } from '../../../src/agent/state/store.ts';

export type Trouble = 'stop' | 'EIO' | 'ENOSPC' | 'EROFS' | 'EACCES';

interface Inode {
  text: string;
  /** Everything that the file might contain after a crash. */
  remains: Set<string>;
}

export class FragileDisk implements FileCalls {
  callCount = 0;
  /** The total size of all files. Writing more fails with ENOSPC. */
  capacity = Number.POSITIVE_INFINITY;
  /** A write in place stops after this many bytes, without an error. */
  writeBytesMax = Number.POSITIVE_INFINITY;
  #trouble: Trouble | null = null;
  #troubleAt = -1;
  #names = new Map<string, Inode>();
  #possibleNames: Map<string, Inode>[];
  #response: Promise<void> | null = null;

  constructor(files: Readonly<Record<string, string>>) {
    for (const [name, text] of Object.entries(files)) {
      this.#names.set(name, { text, remains: new Set([text]) });
    }
    this.#possibleNames = [new Map(this.#names)];
  }

  /** Lets `callsBefore` more calls succeed, and makes the next one fail or hang. */
  inject(trouble: Trouble, callsBefore: number): void {
    this.#trouble = trouble;
    this.#troubleAt = this.callCount + callsBefore;
  }

  async open(path: string, flags: string): Promise<OpenFile> {
    await this.#call();
    if (flags === 'r') {
      return this.#handle(() => {
        this.#possibleNames = [new Map(this.#names)];
      });
    }
    const name = nameOf(path);
    if (flags === 'r+') return this.#openInPlace(name);
    const inode = this.#names.get(name) ?? { text: '', remains: new Set<string>() };
    inode.text = '';
    inode.remains.add('');
    this.#names.set(name, inode);
    this.#possibleNames.push(new Map(this.#names));
    return {
      ...this.#handle(() => settle(inode)),
      writeFile: async (text) => {
        const write = (part: string): void => {
          inode.text = part;
          inode.remains.add(part);
          // A file this large is the reserved space, so we needn't track torn writes.
          if (part.length > 1_000_000) return;
          for (let end = 0; end <= part.length; end += Math.max(1, Math.floor(part.length / 7))) {
            inode.remains.add(part.slice(0, end));
          }
          inode.remains.add('\0'.repeat(part.length));
        };
        await this.#call(() => write(text.slice(0, text.length / 2)));
        const free = await this.freeBytes();
        write(text.slice(0, free));
        if (text.length > free) throw noSpace();
      },
    };
  }

  async rename(from: string, to: string): Promise<void> {
    await this.#call();
    const inode = this.#names.get(nameOf(from));
    if (inode === undefined) throw noSuchFile();
    this.#names.delete(nameOf(from));
    this.#names.set(nameOf(to), inode);
    this.#possibleNames.push(new Map(this.#names));
  }

  async remove(path: string): Promise<void> {
    await this.#call();
    this.#names.delete(nameOf(path));
    this.#possibleNames.push(new Map(this.#names));
  }

  async freeBytes(): Promise<number> {
    let free = this.capacity;
    for (const { text } of this.#names.values()) free -= text.length;
    return free;
  }

  /** Blocks every call until the returned function is called. */
  hang(): () => void {
    let respond = (): void => {};
    this.#response = new Promise((resolve) => {
      respond = resolve;
    });
    return respond;
  }

  /** Everything that a crash right now could leave under this name. Null stands for no file. */
  survivors(name: string): (string | null)[] {
    const inodes = new Set(this.#possibleNames.map((names) => names.get(name)));
    return [...inodes].flatMap((inode) => (inode === undefined ? [null] : [...inode.remains]));
  }

  #openInPlace(name: string): OpenFile {
    const inode = this.#names.get(name);
    if (inode === undefined) throw noSuchFile();
    return {
      ...this.#handle(() => settle(inode)),
      // Only the reserved space is written like this, and its content doesn't matter.
      writeFile: () => this.#call(),
      write: async (text, offset) => {
        const written = text.slice(0, this.writeBytesMax);
        const write = (): void => {
          for (const torn of tornWrites(inode.text, written, offset)) inode.remains.add(torn);
          inode.text = overwrite(inode.text, written, offset);
        };
        await this.#call(write);
        write();
        return { bytesWritten: written.length };
      },
    };
  }

  #handle(onSynced: () => void): OpenFile {
    const refuse = (): Promise<never> => Promise.reject(new Error('not open for this'));
    const sync = async (): Promise<void> => {
      await this.#call();
      onSynced();
    };
    return { writeFile: refuse, write: refuse, sync, datasync: sync, close: () => this.#call() };
  }

  async #call(partly: () => void = () => {}): Promise<void> {
    const isTrouble = this.callCount === this.#troubleAt;
    this.callCount += 1;
    if (this.#response !== null) await this.#response;
    if (!isTrouble) return;
    partly();
    // With `stop`, the machine never returns from this call.
    if (this.#trouble === 'stop') await new Promise(() => {});
    throw Object.assign(new Error('injected'), { code: this.#trouble });
  }
}

function settle(inode: Inode): void {
  inode.remains = new Set([inode.text]);
}

/** What `file` may look like after an interrupted write: any of the sectors may have arrived. */
export function tornWrites(file: string, text: string, offset: number): string[] {
  let outcomes = [file];
  for (let start = 0; start < text.length; start += SECTOR_BYTES) {
    const sector = text.slice(start, start + SECTOR_BYTES);
    // Treating the padding as one piece keeps the number of combinations small.
    const isPadding = /^ +$/.test(sector);
    const piece = isPadding ? text.slice(start) : sector;
    outcomes = outcomes.flatMap((outcome) => [outcome, overwrite(outcome, piece, offset + start)]);
    if (isPadding) break;
  }
  return outcomes;
}

export function overwrite(file: string, text: string, offset: number): string {
  return file.slice(0, offset) + text + file.slice(offset + text.length);
}

function noSuchFile(): Error {
  return Object.assign(new Error('no such file'), { code: 'ENOENT' });
}

function noSpace(): Error {
  return Object.assign(new Error('full'), { code: 'ENOSPC' });
}

function nameOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1);
}
