// Tracks one service file for the supervisor (supervise.ts). A tracker notices when its file
// changes, remembers whether the file is usable, and owns the `Service` (service.ts) that runs it.
// An edit may replace the `Service`, but not the tracker.
//
// To *refuse* a file is to report that this host can't use it, and why. A service is *active* while
// it is starting, running or stopping on this host.

import { statSync } from 'node:fs';
import type { LockJson } from '../api-types.ts';
import { Failure } from '../cli/failure.ts';
import { InvalidLine } from '../cli/settings/config-file.ts';
import { type Conflict, type ScannedFile, whyRenameWaits } from './scan-plan.ts';
import { readSavedClient, type Service } from './service.ts';
import { isPublic, readServiceFile, type ServiceFile, serviceFilePath } from './service-file.ts';
import type { ServiceJson } from './service-types.ts';
import { isBound } from './systemd/drop-ins.ts';
import { resetObstacle } from './systemd/reset.ts';

/**
 * How often we reread a refused file. A fix may leave the file unchanged, as when somebody installs
 * a missing unit.
 */
const RECHECK_INTERVAL_MS = 30_000;

/**
 * The outcome of checking the file. While an edit is being checked, the previous verdict stands.
 */
type Verdict =
  /** The first check hasn't finished, so there is no service yet, and nothing to report. */
  | { readonly kind: 'unchecked' }
  /**
   * The file can't be used. A service that is running here carries on. After a conflict with
   * another file, an idle service stops requesting its lock.
   */
  | { readonly kind: 'refused'; readonly problem: string }
  /** The service uses the file's current settings. */
  | { readonly kind: 'applied' }
  /** The edit needs a restart, so we apply `next` only once the running service has stopped. */
  | { readonly kind: 'deferred'; readonly next: ServiceFile };

export interface TrackerDependencies {
  readonly createService: (file: ServiceFile) => Service;
  readonly log: (text: string) => void;
  /** Called when the file is refused for a new reason. */
  readonly onChange: () => void;
}

export class ServiceTracker {
  readonly name: string;
  readonly #deps: TrackerDependencies;
  /** The result of `readStamp` when we last read the file. Null makes the next scan read it. */
  #fileStamp: string | null = null;
  /** The file's contents, or null if it is invalid or we haven't read it yet. */
  #file: ServiceFile | null = null;
  #verdict: Verdict = { kind: 'unchecked' };
  /** When to read the file again, if it is refused. */
  #recheckAtMs = 0;
  /**
   * The names of the locks that must be unused before this service starts: its name before a
   * rename, or the names of files with the same unit or address.
   */
  #blockingLockNames: readonly string[] = [];
  #service: Service | null = null;
  #ended: Promise<void> = Promise.resolve();

  constructor(name: string, deps: TrackerDependencies) {
    this.name = name;
    this.#deps = deps;
  }

  get file(): ServiceFile | null {
    return this.#file;
  }

  /** The unit of the active service, or null. It can differ from `file.unit` after an edit. */
  get activeUnit(): string | null {
    return this.#service?.isActive ? this.#service.file.unit : null;
  }

  /** Resolves when the current `Service` and all earlier ones have stopped for good. */
  get ended(): Promise<void> {
    return this.#ended;
  }

  get hasOtherNames(): boolean {
    return this.#blockingLockNames.length > 0;
  }

  /** Returns the file's current state for `planScan`, and rereads the file if necessary. */
  scan(): ScannedFile {
    const toApply = this.#mustRead() ? this.read() : this.#deferredEditIfStopped();
    const { name } = this;
    return { name, file: this.#file, toApply, isRunning: readSavedClient(name) !== null };
  }

  #mustRead(): boolean {
    if (this.#fileStamp !== readStamp(this.name)) return true;
    if (this.#verdict.kind === 'refused' && performance.now() >= this.#recheckAtMs) return true;

    // A systemd drop-in ties the unit to its lease (systemd/drop-ins.ts). Without it, systemd could
    // start the unit without the lock. `systemctl revert` or a restore of /etc can remove the
    // drop-in, and rereading the file makes the supervisor write it again.
    const unit = this.#file?.unit ?? null;
    return unit !== null && !isBound(unit);
  }

  #deferredEditIfStopped(): ServiceFile | null {
    if (this.#verdict.kind !== 'deferred' || this.#service?.isActive) return null;
    return this.#verdict.next;
  }

  /** Reads and validates the file. Returns null if it is gone, or if we had to refuse it. */
  read(): ServiceFile | null {
    this.#fileStamp = readStamp(this.name);
    this.#recheckAtMs = performance.now() + RECHECK_INTERVAL_MS;
    try {
      const file = readServiceFile(serviceFilePath(this.name));
      const obstacle = file.orReboot ? resetObstacle() : null;
      this.#file = file;
      if (obstacle === null) return file;
      this.refuse(`or-reboot does not work here: ${obstacle}`);
      return null;
    } catch (error) {
      if (!(error instanceof Failure)) throw error;
      // The file was deleted or renamed just now.
      if (readStamp(this.name) === null) return null;
      this.#file = null;
      const problem =
        error instanceof InvalidLine ? `${error.location} is not valid` : error.message;
      this.refuse(problem, error.message);
      return null;
    }
  }

  /** Makes the next scan read the file, even if it hasn't changed. */
  markUnread(): void {
    this.#fileStamp = null;
  }

  /**
   * If a file in `removed` had the same settings as this new file, assumes that it was renamed, and
   * remembers the old name.
   */
  detectRename(removed: readonly ServiceTracker[]): void {
    const hash = this.#file?.hash;
    if (hash === undefined) return;
    this.#blockingLockNames = removed
      .filter(({ file }) => file?.hash === hash)
      .map(({ name }) => name);
  }

  /**
   * Returns whether the locks of the service's other names are unused, so that it may start. If
   * not, refuses the file until a later scan finds them unused.
   */
  checkOtherNames(locks: readonly LockJson[] | null): boolean {
    const problem = whyRenameWaits(this.#blockingLockNames, locks);
    if (problem === null) {
      this.#blockingLockNames = [];
      return true;
    }
    this.refuse(problem);
    this.#recheckAtMs = 0;
    return false;
  }

  /**
   * Refuses the file because other files name the same unit or address, and stops its idle service.
   * `planScan` reports no conflict for a service that is running here.
   */
  refuseConflict({ resource, rivals }: Conflict): void {
    this.#blockingLockNames = rivals;
    this.stop(`another file names ${resource}`);
    this.refuse(
      `${rivals.join('.toml, ')}.toml also names ${resource}, so two hosts could use it: delete one of them`,
    );
  }

  /**
   * Marks the file as unusable. Every host shows `problem`. `details` may quote the file, so it
   * only goes to our log.
   */
  refuse(problem: string, details = problem): void {
    if (this.#verdict.kind === 'refused' && this.#verdict.problem === problem) return;
    this.#verdict = { kind: 'refused', problem };
    this.#deps.log(`${this.name}: cannot run here: ${details}`);
    this.#deps.onChange();
  }

  /**
   * Puts the file's settings into effect. An inactive service is replaced, and an active one is
   * updated in place. An edit that needs a restart doesn't cause one, but is deferred until the
   * service has stopped.
   */
  apply(file: ServiceFile): void {
    if (!this.#service?.isActive) {
      this.#replaceService(file);
      this.#verdict = { kind: 'applied' };
    } else if (this.#service.update(file)) {
      this.#verdict = { kind: 'applied' };
    } else {
      this.#verdict = { kind: 'deferred', next: file };
      this.#deps.log(`${this.name}: its new file takes effect at the next start`);
    }
  }

  /** Stops the current service, and runs a new one as soon as the old one has ended. */
  #replaceService(file: ServiceFile): void {
    this.stop('its file has changed');
    const service = this.#deps.createService(file);
    this.#service = service;
    this.#ended = this.#ended.then(() => service.run());
  }

  stop(reason: string): void {
    this.#service?.stop(reason);
  }

  /** Returns our report for the agent, or null until the file's first check is over. */
  report(): ServiceJson | null {
    const verdict = this.#verdict;
    switch (verdict.kind) {
      case 'unchecked':
        return null;
      case 'refused':
        return this.#reportRefusal(verdict.problem);
      case 'applied':
        return this.#service!.report();
      case 'deferred':
        return {
          ...this.#service!.report(),
          fileHash: verdict.next.publicHash,
          reason: 'its new file takes effect at the next start',
        };
    }
  }

  /** Reports `problem` as a warning if the service is still active, and otherwise as `invalid`. */
  #reportRefusal(problem: string): ServiceJson {
    if (this.#service?.isActive) {
      const warning = this.#file === null ? `its new file cannot be used: ${problem}` : problem;
      return { ...this.#service.report(), warning };
    }
    const baseReport = this.#service?.report() ?? { name: this.name, ...EMPTY_REPORT };
    return { ...baseReport, state: 'invalid', forMs: 0, reason: problem };
  }
}

/** The report's fields for a file that has never had a `Service`. */
const EMPTY_REPORT = {
  unit: null,
  addresses: [],
  prefer: [],
  fileHash: '',
  warning: '',
  checkFailure: '',
  graceMs: 0,
  failures: 0,
  lastFailure: null,
  retryInMs: null,
} as const;

/**
 * Returns a string that changes when the file is edited or replaced, or when the result of
 * `isPublic` changes. Returns null if the file is missing or inaccessible.
 */
function readStamp(name: string): string | null {
  try {
    const { mtimeMs, size, ino } = statSync(serviceFilePath(name));
    return `${mtimeMs} ${size} ${ino} ${isPublic(serviceFilePath(name))}`;
  } catch {
    return null;
  }
}
