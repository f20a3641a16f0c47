// Keeps root from being led into another directory.
//
// Suppose root writes /home/app/conf/peers. The user `app` can turn `conf` into a link to /etc at
// any moment, even between two of our system calls. So we open the directory, check where that has
// taken us, and from then on only refer to it by its descriptor. Node has no `openat`, but a path
// through /proc does the same.

import { closeSync, constants, existsSync, mkdirSync, openSync, readlinkSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';

/** Creates the directory if necessary. Throws if any part of its path is a link. */
export function inRealDirectory<T>(directory: string, work: (pinned: string) => T): T {
  const path = resolve(directory);
  if (!existsSync(path)) {
    inRealDirectory(dirname(path), (parent) => mkdirSync(join(parent, basename(path))));
  }

  const descriptor = openSync(path, constants.O_RDONLY | constants.O_DIRECTORY);
  const pinned = `/proc/self/fd/${descriptor}`;
  try {
    const real = readlinkSync(pinned);
    if (real !== path) throw new Error(`${path} leads to ${real} through a link`);
    return work(pinned);
  } catch (error) {
    throw new Error((error as Error).message.replaceAll(pinned, path));
  } finally {
    closeSync(descriptor);
  }
}
