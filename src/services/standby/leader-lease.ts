// One lease on a standby service's lock, from the request until the next host may have it. The unit
// may lead for as long as this host holds the lease.
//
// As for any service, the work is done by the supervisor and lease link of `quorate run`. The
// difference is that the unit also runs before and after, and that it decides for itself when to
// ask for the lock and when to give it back.

import { rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { LeaseNotHeldJson } from '../../api-types.ts';
import { readText } from '../../base/text-file.ts';
import { startTimer } from '../../base/time.ts';
import { Failure } from '../../cli/failure.ts';
import { HOST_CLOCKS } from '../../client/deadline.ts';
import { ownerProblem, requireNone } from '../address/address-conflicts.ts';
import { withAddresses } from '../address/floating-ip.ts';
import { UnitAccount } from '../health/unit-account.ts';
import type { ChildGroup, ChildHooks } from '../run/group.ts';
import type { KernelFence } from '../run/kernel-fence.ts';
import { LeaseLink } from '../run/lease-link.ts';
import { type RunResult, WorkloadSupervisor } from '../run/workload-supervisor.ts';
import { KILL_RESERVE_MS, POLL_INTERVAL_MS, type ServiceDependencies } from '../service.ts';
import type { ServiceFile } from '../service-file.ts';
import { SLICE_VARIABLE } from '../systemd/containers.ts';
import { dropLease, LeaseUnit } from '../systemd/lease-unit.ts';
import { RUN_DIR } from '../systemd/paths.ts';
import { Slice } from '../systemd/slice.ts';
import { endLeftover } from '../systemd/unit.ts';

/** Why this host didn't get the lock. `problem` is the error code that the unit receives. */
export interface NotHeld {
  readonly problem: 'taken' | 'refused' | 'not-quorate' | 'not-confirmed';
  readonly reason: string;
}

/**
 * A free lock is assigned within 0.1 s, unless the voters or systemd are busy. Patroni waits for 15
 * s.
 */
const DECISION_TIMEOUT_MS = 10_000;
/** How long `standby-check` may take. */
const CHECK_TIMEOUT_MS = 1000;

export class LeaderLease {
  /** Resolves with null once this host holds the lock, or with the reason why it didn't get it. */
  readonly decided: Promise<NotHeld | null>;
  readonly result: Promise<RunResult>;
  readonly #file: ServiceFile;
  readonly #supervisor: WorkloadSupervisor;
  readonly #link: LeaseLink;
  readonly #leadMs: number;
  #isConfirmed: boolean;
  #decide: (result: NotHeld | null) => void = () => {};
  #primary: Primary | null = null;
  #mustEnd: string | null = null;

  /**
   * `resumed` is the client id of an earlier supervisor. The unit must start leading within
   * `leadMs`.
   */
  constructor(
    file: ServiceFile,
    {
      manager,
      kernelFence,
      withAgent,
      log,
    }: Pick<ServiceDependencies, 'manager' | 'kernelFence' | 'withAgent' | 'log'>,
    resumed: string | null,
    leadMs: number,
    warn: (reason: string) => void,
  ) {
    this.#file = file;
    const { name, stopMs, addresses, orReboot } = file;
    this.#leadMs = leadMs;
    this.#isConfirmed = resumed !== null;
    this.decided = new Promise((resolve) => {
      this.#decide = resolve;
    });
    let onResult: (result: RunResult) => void;
    this.result = new Promise((resolve) => {
      onResult = resolve;
    });

    this.#supervisor = new WorkloadSupervisor({
      clocks: HOST_CLOCKS,
      after: startTimer,
      graceMs: stopMs,
      killReserveMs: KILL_RESERVE_MS,
      orReboot,
      pollIntervalMs: POLL_INTERVAL_MS,
      probeSignal: (_, onProbed) => onProbed(false),
      onStuck: () =>
        log(
          `${name}: a process survived SIGKILL, so this host cannot continue. It may be blocked on a disk`,
        ),
      start: (held, hooks) => {
        log(
          `${name}: this host ${resumed === null ? 'leads' : 'still leads'}, with token ${held.token}`,
        );
        // The database matters more than its address, so a failure to add it is only a warning.
        const start = withAddresses(
          (_, { isReady }) => {
            isReady?.catch(({ message }: Error) => warn(message));
            this.#primary = new Primary(file, hooks, kernelFence, leadMs);
            return this.#primary;
          },
          addresses,
          manager,
          (problem) => {
            if (problem !== '') warn(problem);
          },
          requireNone(ownerProblem(file, withAgent)),
        );
        const group = start({}, { ...hooks, onUnhealthy: warn });
        void this.#primary!.isFenced.then((problem) => {
          if (problem === null) this.#decide(null);
          else hooks.onFailure(problem);
        });
        return group;
      },
      onResult: (result) => {
        if (result.kind === 'stopped') log(`${name}: this host no longer leads: ${result.reason}`);
        this.#decide({
          problem: 'refused',
          reason: 'reason' in result ? result.reason : 'it was given back',
        });
        void this.#end(result, resumed !== null).then(() => onResult(result));
      },
    });

    this.#link = new LeaseLink({
      options: { scope: 'lock', lock: { name, slots: 1, priority: 0, endMs: stopMs } },
      supervisor: this.#supervisor,
      withAgent,
      resumed,
      onTerms: () => {},
      onWaiting: (reason, line) => {
        // For a new lease, wait only while the voters are assigning the lock. For a resumed one,
        // wait only while the agent is unreachable, as during its restart. If a resumed lease turns
        // out to be lost, we don't request a new one, because the unit hasn't asked for it.
        const keepsWaiting = resumed === null ? line?.cause === 'deciding' : line === null;
        if (!keepsWaiting) this.#giveUp(notHeld(reason, line));
      },
    });

    this.#link
      .run()
      .catch((error: Error) => this.#giveUp({ problem: 'refused', reason: error.message }));
    // A resumed lease needs no timeout, since it ends at its lease unit's deadline.
    if (resumed === null) {
      startTimer(DECISION_TIMEOUT_MS, () =>
        this.#giveUp({
          problem: 'not-confirmed',
          reason: `${name} was not ready to lead here in time`,
        }),
      );
    }
  }

  async #end(result: RunResult, isResumed: boolean): Promise<void> {
    const { name } = this.#file;
    this.#link.close();
    // We failed to resume an earlier supervisor's lease, and the unit may still be leading.
    if (isResumed && this.#primary === null) await endLeftover(name);
    rmSync(clientFile(name), { force: true });
    const dropped = this.#primary === null ? dropLease(name) : this.#primary.dropLease();
    // A host that failed to lead lets the others go first next time.
    await this.#link.reportEnd(
      !this.#isConfirmed || (result.kind === 'stopped' && result.cause === 'check'),
    );
    await dropped;
  }

  /**
   * Call this before answering the unit. If it has restarted, it must not learn that it leads until
   * it has been fenced again.
   */
  async ensureUnitFenced(): Promise<void> {
    const covering = this.#primary?.ensureCgroupFenced();
    if (covering != null) await Promise.race([covering, this.result]);
  }

  /** Whether the unit has been told that it leads. */
  get isConfirmed(): boolean {
    return this.#isConfirmed;
  }

  /** Zero means that the unit must not lead. */
  get remainingMs(): number {
    return this.#isConfirmed ? (this.#primary?.remainingMs ?? 0) : 0;
  }

  /**
   * Call this before telling the unit that it leads. It saves the lease, so that the next
   * supervisor can resume it. Returns false if the lease has already ended.
   */
  confirm(): boolean {
    if (this.#isConfirmed) return this.remainingMs > 0;
    if (this.#primary === null || this.#primary.remainingMs === 0) return false;
    this.#isConfirmed = true;
    this.#primary.keepAlive(this.#leadMs);
    writeFileSync(clientFile(this.#file.name), this.#link.clientId ?? '');
    return true;
  }

  /** Why the unit has to hand over now, or null. */
  get mustEnd(): string | null {
    return this.#mustEnd ?? this.#supervisor.mustEnd;
  }

  /**
   * Records a keepalive from the leading unit. The next one is due within `forMs`, or never if that
   * is null, as while Patroni is paused.
   */
  keepAlive(forMs: number | null): void {
    this.#primary?.keepAlive(forMs);
  }

  /** Whether the unit has said that it will lead without further keepalives. */
  get needsNoKeepAlive(): boolean {
    return this.#primary?.needsNoKeepAlive === true;
  }

  /** The unit says that it no longer leads. */
  giveBack(): void {
    this.#giveUp({ problem: 'refused', reason: 'it was given back' });
    void this.#primary?.giveBack(this.#isConfirmed);
  }

  /** Asks the unit to hand over, for which it gets `stop-time`. */
  stop(reason: string): void {
    this.#mustEnd = this.mustEnd ?? reason;
    this.#supervisor.end(reason);
  }

  /** Has no effect once this host holds the lock. */
  #giveUp(why: NotHeld): void {
    this.#decide(why);
    this.#supervisor.stopWaiting();
  }
}

/** Where we save our client id for the next supervisor. */
export function clientFile(name: string): string {
  return join(RUN_DIR, name, 'client');
}

function notHeld(reason: string | Failure, line: LeaseNotHeldJson | null): NotHeld {
  if (reason instanceof Failure) return { problem: 'not-quorate', reason: reason.message };
  const cause = line?.cause;
  if (cause === undefined) return { problem: 'not-quorate', reason };
  return { problem: cause === 'taken' ? 'taken' : 'refused', reason };
}

function inodeOf(path: string): number | undefined {
  return statSync(path, { throwIfNoEntry: false })?.ino;
}

/** The unit's processes, for as long as this host leads. */
class Primary implements ChildGroup {
  readonly #hooks: ChildHooks;
  readonly #file: ServiceFile;
  readonly #slice: Slice;
  readonly #account: UnitAccount;
  readonly #lease: LeaseUnit;
  readonly #kernelFence: KernelFence;
  /** Fenced only while we lead, as a standby must be able to send. A restart recreates it. */
  readonly #cgroup: string;
  /** Identifies the cgroup that has the kernel fence. */
  #inode: number | undefined;
  /** Null unless the kernel fence is being attached. */
  #covering: Promise<void> | null = null;
  /** Resolves with null once nothing can outlive the lease, or with the reason for a failure. */
  readonly isFenced: Promise<string | null>;
  readonly #keepAliveFile: string;
  #timer: NodeJS.Timeout | undefined;
  #phase: 'leading' | 'hanging' | 'giving-back' | 'given-back' | 'killed' = 'leading';

  constructor(file: ServiceFile, hooks: ChildHooks, kernelFence: KernelFence, leadMs: number) {
    const { name, unit, orReboot } = file;
    this.#file = file;
    this.#hooks = hooks;
    this.#slice = new Slice(name);
    this.#account = new UnitAccount(unit, this.#slice);
    // Look the user up now, so that it doesn't count against the check's one second.
    if (file.standbyCheck !== null) this.#account.refresh();
    this.#lease = new LeaseUnit(name, hooks, orReboot);
    this.#kernelFence = kernelFence;
    this.#cgroup = join(this.#slice.path, unit!);

    this.isFenced = this.#cover(inodeOf(this.#cgroup))
      // No timeout. A lease unit that started after we had given up would get no deadline, and
      // would kill the standby.
      .then(() => this.#lease.start(0))
      // For example, /run is full.
      .catch(({ message }: Error) => message);

    this.#keepAliveFile = join(RUN_DIR, name, 'sign');
    // The unit may have told an earlier supervisor that it sends no keepalives.
    this.keepAlive(this.needsNoKeepAlive ? null : leadMs);
  }

  /**
   * When the unit restarts, systemd replaces its cgroup, and the new one has no kernel fence. We
   * can't fence the slice instead: lifting that fence for the next standby would also release the
   * packets that a killed leader has left behind. Returns null if there is nothing to wait for.
   */
  ensureCgroupFenced(): Promise<void> | null {
    if (this.#covering !== null) return this.#covering;
    // Once we no longer lead, a new cgroup belongs to a standby.
    if (this.#phase === 'killed' || this.#phase === 'given-back' || this.#hooks.leaseMs() <= 0) {
      return null;
    }
    const inode = inodeOf(this.#cgroup);
    return inode === undefined || inode === this.#inode ? null : this.#cover(inode);
  }

  #cover(inode: number | undefined): Promise<void> {
    this.#inode = inode;
    this.#covering = this.#kernelFence.cover(this.#cgroup, this.#hooks.leaseMs).finally(() => {
      this.#covering = null;
    });
    return this.#covering;
  }

  get remainingMs(): number {
    return this.#phase === 'leading' ? Math.max(0, Math.floor(this.#hooks.leaseMs())) : 0;
  }

  get needsNoKeepAlive(): boolean {
    return readText(this.#keepAliveFile) === 'not needed';
  }

  keepAlive(forMs: number | null): void {
    clearTimeout(this.#timer);
    const marker = forMs === null ? 'not needed' : '';
    if (marker !== readText(this.#keepAliveFile)) writeFileSync(this.#keepAliveFile, marker);
    if (forMs === null || this.#phase !== 'leading') return;
    this.#timer = setTimeout(() => {
      this.#phase = 'hanging';
      this.#hooks.onUnhealthy(
        `${this.#file.unit} has not said for ${Math.round(forMs / 1000)} s that it leads`,
      );
    }, forMs);
  }

  /** `mayLead` says whether the unit was ever told that it leads. */
  async giveBack(mayLead: boolean): Promise<void> {
    if (this.#phase !== 'leading') return;
    clearTimeout(this.#timer);
    this.#phase = 'giving-back';

    const { standbyCheck } = this.#file;
    const isStandby = standbyCheck === null ? !mayLead : await this.#runShell(standbyCheck);
    // It may have been killed in the meantime.
    if (this.#phase !== 'giving-back') return;
    // A unit that may still be leading gets killed, and systemd restarts it as a standby. If the
    // check failed, either the unit has a bug or the request came from someone else.
    if (!isStandby) return this.signal('SIGKILL');
    this.#phase = 'given-back';
    this.#hooks.onEnd({ kind: 'exit', code: 0 });
  }

  /**
   * Runs a shell command. We don't wait for it to die after a timeout, because a process that is
   * blocked on a file system ignores even SIGKILL.
   */
  async #runShell(text: string): Promise<boolean> {
    const env = { [SLICE_VARIABLE]: this.#slice.name };
    const { ended, kill } = this.#account.startCheck(
      { kind: 'shell', text },
      CHECK_TIMEOUT_MS,
      env,
    );
    return Promise.race([
      ended.then((failure) => failure === null),
      pause(CHECK_TIMEOUT_MS, false),
    ]).finally(kill);
  }

  /**
   * A polite request to stop isn't sent as a signal. It goes into our next answer to the unit,
   * which then hands over without losing data. A unit that hangs is killed right away.
   */
  signal(name: NodeJS.Signals): void {
    const mustKill = name === 'SIGKILL' || this.#phase === 'hanging';
    if (!mustKill || this.#phase === 'given-back') return;

    this.#slice.kill();
    if (this.#phase === 'killed') return;
    this.#phase = 'killed';
    // Report the end asynchronously, because the supervisor may be in the middle of a poll.
    setTimeout(() => this.#hooks.onEnd({ kind: 'signal', signal: 'SIGKILL' }), 0);
  }

  isGone(): boolean {
    return this.#phase === 'given-back' || (this.#phase === 'killed' && !this.#slice.hasProcesses);
  }

  prolong(): void {
    this.ensureCgroupFenced()?.catch(({ message }: Error) => this.#hooks.onFailure(message));
    this.#kernelFence.extend(this.#cgroup, this.#hooks.leaseMs);
    this.#lease.extend();
  }

  dropLease(): Promise<void> {
    return this.#lease.drop();
  }

  release(): void {
    clearTimeout(this.#timer);
    if (this.#phase === 'killed') this.#kernelFence.release(this.#cgroup);
    else this.#kernelFence.lift(this.#cgroup);
    rmSync(this.#keepAliveFile, { force: true });
  }
}
