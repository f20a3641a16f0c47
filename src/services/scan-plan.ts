// What the supervisor does about the service files that one scan has found. These functions only
// decide, and supervise.ts carries it out.

import type { LockJson } from '../api-types.ts';
import type { Refusal } from '../base/pure/refusal.ts';
import { exclusiveIps } from './address/parse-address.ts';
import type { ServiceFile } from './service-file.ts';

/** One file of the services' directory, as a scan has found it. */
export interface ScannedFile {
  readonly name: string;
  /** Null if it is invalid. */
  readonly file: ServiceFile | null;
  /** The version that should take effect now, if there is one. */
  readonly toApply: ServiceFile | null;
  /** Whether this host has the lock for it, perhaps through an earlier supervisor. */
  readonly isRunning: boolean;
}

export interface Conflict {
  readonly name: string;
  /** A unit or an address. */
  readonly resource: string;
  /** The other files that name it. */
  readonly rivals: readonly string[];
}

/** No file is in more than one list. */
export interface ScanPlan {
  readonly toRefuse: readonly Conflict[];
  /** A service that is already running must get its lease back, and can't wait for the checks. */
  readonly toApplyAtOnce: readonly ServiceFile[];
  readonly toCheck: readonly ServiceFile[];
}

export function planScan(scanned: readonly ScannedFile[]): ScanPlan {
  const toRefuse: Conflict[] = [];
  const toApplyAtOnce: ServiceFile[] = [];
  const toCheck: ServiceFile[] = [];
  const users = namesByResource(scanned);
  for (const { name, file, toApply, isRunning } of scanned) {
    // The locks of two files differ, so two hosts could use what they share at once. A running
    // service is left alone.
    const shared = exclusiveResources(file).find((resource) => users.get(resource)!.length > 1);
    if (shared !== undefined && !isRunning) {
      const rivals = users.get(shared)!.filter((other) => other !== name);
      toRefuse.push({ name, resource: shared, rivals });
    } else if (toApply !== null && isRunning) {
      toApplyAtOnce.push(toApply);
    } else if (toApply !== null) {
      toCheck.push(toApply);
    }
  }
  return { toRefuse, toApplyAtOnce, toCheck };
}

function namesByResource(scanned: readonly ScannedFile[]): ReadonlyMap<string, readonly string[]> {
  const names = new Map<string, string[]>();
  for (const { name, file } of scanned) {
    for (const resource of exclusiveResources(file)) {
      names.set(resource, [...(names.get(resource) ?? []), name]);
    }
  }
  return names;
}

/** The unit and the addresses, which only one service may have. */
function exclusiveResources(file: ServiceFile | null): readonly string[] {
  if (file === null) return [];
  const ips = new Set(exclusiveIps(file.addresses));
  return file.unit === null ? [...ips] : [file.unit, ...ips];
}

/**
 * A renamed service waits while the lock of an old name is still held or requested by a host that
 * has the old file. Returns null once it may start. `locks` is null if the agent didn't answer.
 */
export function whyRenameWaits(
  oldNames: readonly string[],
  locks: readonly LockJson[] | null,
): Refusal {
  const explain = (name: string, hosts: readonly string[]): string =>
    `its old file ${name}.toml is still on ${hosts.join(', ') || 'other hosts'}: delete it there`;

  if (oldNames.length === 0) return null;
  if (locks === null) return explain(oldNames[0]!, []);
  const used = locks.find((lock) => oldNames.includes(lock.name) && isInUse(lock));
  if (used === undefined) return null;
  return explain(used.name, [...used.holders.map(({ member }) => member), ...(used.waiting ?? [])]);
}

function isInUse({ holders, waiting, stopped }: LockJson): boolean {
  if (holders.length > 0) return true;
  // After `quorate services remove`, hosts that wait under the old name can never get it.
  if (stopped?.isRemoved === true) return false;
  // Only voters know who is waiting.
  return waiting === null || waiting.length > 0;
}
