// Decides what to do with the service files after a scan of /etc/quorate/services. The functions
// here are pure, and the supervisor (supervise.ts) carries out the plan.

import type { LockJson } from '../api-types.ts';
import type { Refusal } from '../base/pure/refusal.ts';
import type { ServiceFile } from './service-file.ts';

/** What a scan has found out about one file. */
export interface ScannedFile {
  readonly name: string;
  /** The file's contents, or null if it is invalid. */
  readonly file: ServiceFile | null;
  /** The contents that should take effect now, or null if there is nothing to apply. */
  readonly toApply: ServiceFile | null;
  /** Whether this host seems to hold the service's lock (`readSavedClient` in service.ts). */
  readonly isRunning: boolean;
}

/** The file `name` uses a unit or an address that other files use too. */
export interface Conflict {
  readonly name: string;
  /** The unit or address that the files share. */
  readonly resource: string;
  /** The names of the other files. */
  readonly rivals: readonly string[];
}

/** What to do with the scanned files. No file is in more than one list. */
export interface ScanPlan {
  readonly toRefuse: readonly Conflict[];
  /**
   * The files of services that are already running here. We skip the check of their systemd units.
   * A supervisor that has just restarted must resume renewing these services' leases before they
   * expire, so it has no time to spare.
   */
  readonly toApplyAtOnce: readonly ServiceFile[];
  /**
   * The files that take effect only after their units have been checked (systemd/unit-check.ts).
   */
  readonly toCheck: readonly ServiceFile[];
}

/** Sorts the files by what to do with them. A file that needs no action is in none of the lists. */
export function planScan(scanned: readonly ScannedFile[]): ScanPlan {
  const toRefuse: Conflict[] = [];
  const toApplyAtOnce: ServiceFile[] = [];
  const toCheck: ServiceFile[] = [];
  const namesUsing = namesByResource(scanned);
  for (const { name, file, toApply, isRunning } of scanned) {
    // Each file has its own lock. If two files name the same unit or address, host A could get one
    // lock and host B the other, and both would use it. So we refuse both files, but make an
    // exception for a file whose service is already running here.
    const sharedResource = exclusiveResources(file).find(
      (resource) => namesUsing.get(resource)!.length > 1,
    );
    if (sharedResource !== undefined && !isRunning) {
      const rivals = namesUsing.get(sharedResource)!.filter((other) => other !== name);
      toRefuse.push({ name, resource: sharedResource, rivals });
    } else if (toApply !== null && isRunning) {
      toApplyAtOnce.push(toApply);
    } else if (toApply !== null) {
      toCheck.push(toApply);
    }
  }
  return { toRefuse, toApplyAtOnce, toCheck };
}

/** Maps each unit and address to the names of the files that use it. */
function namesByResource(scanned: readonly ScannedFile[]): ReadonlyMap<string, readonly string[]> {
  const names = new Map<string, string[]>();
  for (const { name, file } of scanned) {
    for (const resource of exclusiveResources(file)) {
      names.set(resource, [...(names.get(resource) ?? []), name]);
    }
  }
  return names;
}

/** Returns the file's unit and addresses, which no other service may use. */
function exclusiveResources(file: ServiceFile | null): readonly string[] {
  if (file === null) return [];
  const ips = new Set(file.addresses.map(({ ip }) => ip));
  return file.unit === null ? [...ips] : [file.unit, ...ips];
}

/**
 * Returns why a renamed service must not start yet, or null if it may. The new name has a new lock,
 * so a host that still has the old file could run a second copy. The service therefore waits while
 * any host holds or requests a lock in `oldNames`. If the agent didn't answer (`locks` is null), we
 * assume that those locks are in use.
 */
export function whyRenameWaits(
  oldNames: readonly string[],
  locks: readonly LockJson[] | null,
): Refusal {
  const explain = (name: string, hosts: readonly string[]): string =>
    `its old file ${name}.toml is still on ${hosts.join(', ') || 'other hosts'}: delete it there`;

  if (oldNames.length === 0) return null;
  if (locks === null) return explain(oldNames[0]!, []);
  const lockInUse = locks.find((lock) => oldNames.includes(lock.name) && isInUse(lock));
  if (lockInUse === undefined) return null;
  return explain(lockInUse.name, [
    ...lockInUse.holders.map(({ member }) => member),
    ...(lockInUse.waiting ?? []),
  ]);
}

/** Returns whether some host holds the lock or may still get it. */
function isInUse({ holders, waiting, stopped }: LockJson): boolean {
  if (holders.length > 0) return true;
  // After `quorate services remove`, waiting hosts can't get the lock.
  if (stopped?.isRemoved === true) return false;
  // Only voters know who is waiting. Elsewhere `waiting` is null, and we assume that somebody is.
  return waiting === null || waiting.length > 0;
}
