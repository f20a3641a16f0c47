// `services add --data /srv/kuma`: copies the directory into the file system for data. The old one stays beside it, until the operator deletes it.

import { existsSync, mkdtempSync, readdirSync, renameSync, rmdirSync } from 'node:fs';
import { join } from 'node:path';
import { shellWord } from '../../base/shell-word.ts';
import { prepareMountPoint, readMounts } from './mounts.ts';
import { hasFiles } from './path-problems.ts';
import { outputOf } from './run-program.ts';
import { CHOSEN, type Volume } from './volume.ts';

/** The service must not run. Returns what was done, for the operator. Throws an Error if it cannot be copied: nothing has changed then. */
export async function importData(volume: Volume, path: string): Promise<string> {
  const isEmpty = !existsSync(path) || readdirSync(path).length === 0;
  if ((isEmpty || !hasFiles(path)) && volume.live.length + volume.copies.length > 0)
    return `it continues with the data that this host already has in ${volume.directory}, last copied ${new Date(volume.copiedAtMs).toISOString()}`;
  const inner = [...readMounts().keys()].find((at) => at.startsWith(`${path}/`));
  if (inner !== undefined)
    throw new Error(`${inner} is a mount point, so other hosts would not get its files: unmount it, or name another directory`);
  await volume.clearIncoming();
  const copy = join(volume.incoming, CHOSEN);
  await outputOf('btrfs', ['subvolume', 'create', copy]);
  try {
    // An empty directory has an owner and a mode, too.
    if (existsSync(path)) await copyFiles(path, copy);
  } catch (error) {
    // Delete the partial copy, because other services need the space.
    await volume.clearIncoming();
    throw error;
  }
  await volume.choose();
  const old = isEmpty ? null : freeName(path);
  if (old !== null) renameSync(path, old);
  await prepareMountPoint(path);
  return old === null ? `created ${path}, which is empty` : `copied ${path}. The old files are in ${old}: delete them when all works`;
}

/** The command that puts the data of this host back into a directory that an import has emptied. Null: not empty, or no data. */
export function wayBack(volume: Volume, path: string): string | null {
  const from = volume.newestPath;
  if (from === null || !existsSync(path) || hasFiles(path)) return null;
  return `chattr -i ${shellWord(path)}; cp --archive ${shellWord(`${from}/.`)} ${shellWord(path)}`;
}

/**
 * Copies through a read-only bind mount that does not follow symbolic links: a running program could create one, and root must not follow
 * it. The bind mount hides other mounts below `from`. Nested btrfs subvolumes are copied as normal directories.
 */
export async function copyFiles(from: string, to: string): Promise<void> {
  const view = mkdtempSync('/run/quorate-import-');
  try {
    await outputOf('mount', ['--bind', '--options', 'ro,nosymfollow', from, view]);
    await outputOf('cp', ['--archive', `${view}/.`, to]);
  } finally {
    await outputOf('umount', [view]).catch(() => {});
    rmdirSync(view);
  }
}

function freeName(path: string): string {
  for (let i = 1; ; i++) {
    const name = i === 1 ? `${path}.old` : `${path}.old-${i}`;
    if (!existsSync(name)) return name;
  }
}
