// Protects a process that runs as root from being redirected to another directory by a symlink.
//
// Suppose root writes /home/app/conf/peers. The user `app` can turn `conf` into a link to /etc at
// any moment, even between two of our system calls. So we open the directory, check which one we
// really got, and from then on only refer to it by its descriptor. Node has no `openat`, but a path
// through /proc/self/fd has the same effect.

import { closeSync, constants, existsSync, mkdirSync, openSync, readlinkSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';

/**
 * Calls `work` with a path that keeps referring to `directory`, even if someone replaces it.
 * Creates the directory if necessary. Throws if any part of `directory` is a symlink.
 */
export function inRealDirectory<T>(directory: string, work: (pinnedPath: string) => T): T {
  const path = resolve(directory);
  if (!existsSync(path)) {
    inRealDirectory(dirname(path), (parent) => mkdirSync(join(parent, basename(path))));
  }

  const descriptor = openSync(path, constants.O_RDONLY | constants.O_DIRECTORY);
  const pinnedPath = `/proc/self/fd/${descriptor}`;
  try {
    const realPath = readlinkSync(pinnedPath);
    if (realPath !== path) throw new Error(`${path} leads to ${realPath} through a link`);
    return work(pinnedPath);
  } catch (error) {
    throw new Error((error as Error).message.replaceAll(pinnedPath, path));
  } finally {
    closeSync(descriptor);
  }
}
