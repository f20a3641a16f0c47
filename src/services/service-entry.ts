// What the supervisor knows about one service file, and the service that it runs for it.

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

/** How often we retry a file that has a problem. A missing unit may have been installed since. */
const CHECK_AGAIN_MS = 30_000;

/** What became of the file. While a new version is being checked, the last verdict stands. */
type Verdict =
  /** Its first check is not over, so there is no service yet, and nothing to report. */
  | { readonly kind: 'unchecked' }
  /** It can't be used. A service from an earlier version carries on, unless there is a conflict. */
  | { readonly kind: 'refused'; readonly problem: string }
  /** The service has its settings. */
  | { readonly kind: 'applied' }
  /** The service is running, and only gets `next` once it has stopped. */
  | { readonly kind: 'deferred'; readonly next: ServiceFile };

export interface EntryDependencies {
  readonly createService: (file: ServiceFile) => Service;
  readonly log: (text: string) => void;
  /** Called when the entry's report has changed. */
  readonly onChange: () => void;
}

export class ServiceEntry {
  readonly name: string;
  readonly #deps: EntryDependencies;
  /** Changes whenever the file does. Null if it has to be read in any case. */
  #stamp: string | null = null;
  /** The file's contents, or null if it is invalid. */
  #file: ServiceFile | null = null;
  #verdict: Verdict = { kind: 'unchecked' };
  /** When to read the file again, if it is refused. */
  #checkAtMs = 0;
  /**
   * Its name before a rename, or those of files with the same unit or address. It may only start once
   * nobody runs it under those.
   */
  #otherNames: readonly string[] = [];
  #service: Service | null = null;
  #ended: Promise<void> = Promise.resolve();

  constructor(name: string, deps: EntryDependencies) {
    this.name = name;
    this.#deps = deps;
  }

  get file(): ServiceFile | null {
    return this.#file;
  }

  /** The unit that runs now, which an edited file may no longer name. */
  get runningUnit(): string | null {
    return this.#service?.isActive ? this.#service.file.unit : null;
  }

  /** Resolves when the current service, and each one before it, has stopped. */
  get ended(): Promise<void> {
    return this.#ended;
  }

  get hasOtherNames(): boolean {
    return this.#otherNames.length > 0;
  }

  /** Reads the file, unless nothing has changed. */
  scan(): ScannedFile {
    const toApply = this.#mustRead() ? this.read() : this.#dueEdit();
    const { name } = this;
    return { name, file: this.#file, toApply, isRunning: readSavedClient(name) !== null };
  }

  #mustRead(): boolean {
    if (this.#stamp !== readStamp(this.name)) return true;
    if (this.#verdict.kind === 'refused' && performance.now() >= this.#checkAtMs) return true;

    // `systemctl revert` or a restore of /etc may have removed the drop-in, and then systemd could
    // start the unit without the lock.
    const unit = this.#file?.unit ?? null;
    return unit !== null && !isBound(unit);
  }

  /** The edit that was deferred, once the service has stopped. */
  #dueEdit(): ServiceFile | null {
    if (this.#verdict.kind !== 'deferred' || this.#service?.isActive) return null;
    return this.#verdict.next;
  }

  /** Returns null if the file can't be used. */
  read(): ServiceFile | null {
    this.#stamp = readStamp(this.name);
    this.#checkAtMs = performance.now() + CHECK_AGAIN_MS;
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
    this.#stamp = null;
  }

  /** A new file that equals one that has just disappeared is that service under a new name. */
  inheritNames(removed: readonly ServiceEntry[]): void {
    const hash = this.#file?.hash;
    if (hash === undefined) return;
    this.#otherNames = removed.filter(({ file }) => file?.hash === hash).map(({ name }) => name);
  }

  /**
   * Returns whether the service may start. While some host still uses one of its other names, the file
   * is refused, and checked again at each scan.
   */
  checkOtherNames(locks: readonly LockJson[] | null): boolean {
    const problem = whyRenameWaits(this.#otherNames, locks);
    if (problem === null) {
      this.#otherNames = [];
      return true;
    }
    this.refuse(problem);
    this.#checkAtMs = 0;
    return false;
  }

  refuseConflict({ resource, rivals }: Conflict): void {
    this.#otherNames = rivals;
    this.stop(`another file names ${resource}`);
    this.refuse(
      `${rivals.join('.toml, ')}.toml also names ${resource}, so two hosts could use it: delete one of them`,
    );
  }

  /** Every host shows `problem`, whereas `details` only goes to our log. */
  refuse(problem: string, details = problem): void {
    if (this.#verdict.kind === 'refused' && this.#verdict.problem === problem) return;
    this.#verdict = { kind: 'refused', problem };
    this.#deps.log(`${this.name}: cannot run here: ${details}`);
    this.#deps.onChange();
  }

  /**
   * Creates or replaces the service and runs it. A running one only takes the settings that need no
   * restart.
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

  #replaceService(file: ServiceFile): void {
    this.stop('its file has changed');
    const service = this.#deps.createService(file);
    this.#service = service;
    this.#ended = this.#ended.then(() => service.run());
  }

  stop(reason: string): void {
    this.#service?.stop(reason);
  }

  /** Null while the file is still being checked. */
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

  #reportRefusal(problem: string): ServiceJson {
    if (this.#service?.isActive) {
      const warning = this.#file === null ? `its new file cannot be used: ${problem}` : problem;
      return { ...this.#service.report(), warning };
    }
    const known = this.#service?.report() ?? { name: this.name, ...NO_SERVICE };
    return { ...known, state: 'invalid', forMs: 0, reason: problem };
  }
}

const NO_SERVICE = {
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

/** Null if the file doesn't exist. */
function readStamp(name: string): string | null {
  try {
    const { mtimeMs, size, ino } = statSync(serviceFilePath(name));
    return `${mtimeMs} ${size} ${ino} ${isPublic(serviceFilePath(name))}`;
  } catch {
    return null;
  }
}
