// btrfs file systems in files, for tests as root. They are in memory, so that a busy disk does not delay them.

import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe } from 'vitest';
import { command, commandNow } from './netlab/command.ts';
import { scratchDirectory } from './temporary.ts';

/** Like `describe`. The tests are skipped with a message if this machine cannot mount such a file system. */
export function describeWithBtrfs(title: string, tests: () => void): void {
  const isInstalled = commandNow(['which', 'mkfs.btrfs']).isDone;
  const isPossible = process.getuid?.() === 0 && commandNow(['losetup', '--find']).isDone;
  const obstacle = isInstalled ? 'this needs root and loop devices' : 'there is no mkfs.btrfs; on Debian: apt install btrfs-progs';
  if (!isInstalled || !isPossible) process.stderr.write(`skipped: ${title}: ${obstacle}\n`);
  describe.skipIf(!isInstalled || !isPossible)(title, tests);
  afterAll(async () => {
    for (const path of mounted.splice(0).reverse()) await command(['umount', '--lazy', path]);
  });
}

const mounted: string[] = [];

export class Disk {
  readonly path: string;
  readonly #image: string;

  private constructor(path: string, image: string) {
    this.path = path;
    this.#image = image;
  }

  /** `directory`: for its file. It must be on btrfs for `afterPowerFailure`. `path`: where it is mounted. */
  static async create({ directory = scratchDirectory('/dev/shm'), mb = 2048, path = join(directory, 'disk') } = {}): Promise<Disk> {
    const image = join(directory, 'disk.img');
    await command(['truncate', `--size=${mb}M`, image]);
    await command(['mkfs.btrfs', '--quiet', '--metadata', 'single', image]);
    return new Disk(await mount(image, path), image);
  }

  /** Returns the path of what is on this disk now, without the page cache. */
  async afterPowerFailure(): Promise<string> {
    const failed = `${this.#image}-${performance.now()}`;
    // btrfs copies the file at one instant.
    await command(['cp', '--reflink=always', this.#image, failed]);
    return mount(failed, `${failed}.mounted`);
  }
}

async function mount(image: string, path: string): Promise<string> {
  mkdirSync(path, { recursive: true });
  await command(['mount', '-o', 'loop,noatime', image, path]);
  mounted.push(path);
  return path;
}
