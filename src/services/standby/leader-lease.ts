// One lease of the lock of a service that runs on all hosts, from the request until the next host may have it. While this host holds it, its
// unit may lead. supervisor.ts and lease-link.ts of `quorate run` do the work, as for other services. The difference: the unit runs before and
// after, and decides when to ask for the lock and when to give it back.

import { rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { LeaseNotHeldJson } from '../../api-types.ts';
import { readText } from '../../base/text-file.ts';
import { after } from '../../base/time.ts';
import { Failure } from '../../cli/failure.ts';
import { HOST_CLOCKS } from '../../client/deadline.ts';
import { addressedStarter } from '../address/floating-ip.ts';
import { UnitAccount } from '../health/unit-account.ts';
import type { ChildGroup, ChildHooks } from '../run/group.ts';
import type { KernelFence } from '../run/kernel-fence.ts';
import { LeaseLink } from '../run/lease-link.ts';
import { type RunResult, Supervisor } from '../run/supervisor.ts';
import { KILL_RESERVE_MS, POLL_INTERVAL_MS, type ServiceDependencies } from '../service.ts';
import type { ServiceFile } from '../service-file.ts';
import { SLICE_VARIABLE } from '../systemd/containers.ts';
import { dropLease, LeaseUnit } from '../systemd/lease-unit.ts';
import { RUN_DIR } from '../systemd/paths.ts';
import { Slice } from '../systemd/slice.ts';
import { endLeftover } from '../systemd/unit.ts';

/** Why this host did not get the lock. `problem`: as in the answer to the unit. */
export interface NotHeld {
  readonly problem: 'taken' | 'refused' | 'not-quorate' | 'not-confirmed';
  readonly reason: string;
}

/** A free lock is assigned within 0.1 s, but the voters or systemd can be busy. Patroni waits for 15 s. */
const DECIDED_MS = 10_000;
/** For `standby-check`. */
const CHECK_MS = 1000;

export class LeaderLease {
  /** Resolves with null when this host holds the lock. */
  readonly decided: Promise<NotHeld | null>;
  readonly result: Promise<RunResult>;
  readonly #file: ServiceFile;
  readonly #supervisor: Supervisor;
  readonly #link: LeaseLink;
  readonly #leadMs: number;
  #isConfirmed: boolean;
  #decide: (result: NotHeld | null) => void = () => {};
  #primary: Primary | null = null;
  #mustEnd: string | null = null;

  /** `resumed`: the lease client of an earlier supervisor. `leadMs`: the unit has to lead within this time. */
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
    this.#supervisor = new Supervisor({
      clocks: HOST_CLOCKS,
      after,
      graceMs: stopMs,
      killReserveMs: KILL_RESERVE_MS,
      orReboot,
      pollIntervalMs: POLL_INTERVAL_MS,
      probeSignal: (_, tell) => tell(false),
      onStuck: () =>
        log(
          `${name}: a killed process lives on, so this host cannot continue. It may wait for a disk`,
        ),
      start: (held, hooks) => {
        log(
          `${name}: this host ${resumed === null ? 'leads' : 'still leads'}, with token ${held.token}`,
        );
        // The database is more important than its address: a failure is reported, but ends nothing.
        const start = addressedStarter(
          (_, { isReady }) => {
            isReady?.catch(({ message }: Error) => warn(message));
            this.#primary = new Primary(file, hooks, kernelFence, leadMs);
            return this.#primary;
          },
          addresses,
          manager,
          (problem) => problem !== '' && warn(problem),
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
    const supervisor = this.#supervisor;
    this.#link = new LeaseLink({
      options: { scope: 'lock', lock: { name, slots: 1, priority: 0, endMs: stopMs } },
      supervisor: {
        held: (line, sentAt) => {
          this.#mustEnd ??= line.mustEnd ?? null;
          supervisor.held(line, sentAt);
        },
        lost: (reason) => supervisor.lost(reason),
        unanswered: (reason) => supervisor.unanswered(reason),
        get phase() {
          return supervisor.phase;
        },
      },
      withAgent,
      resumed,
      onTerms: () => {},
      onWaiting: (reason, line) => {
        // For a new lease, only wait while the voters assign the lock. For a resumed one, only wait while the agent does not answer, as in a
        // restart. A resumed lease that was lost is not requested again, because the unit has not asked for it.
        const mayFollow = resumed === null ? line?.cause === 'deciding' : line === null;
        if (!mayFollow) this.#giveUp(notHeld(reason, line));
      },
    });
    this.#link
      .run()
      .catch((error: Error) => this.#giveUp({ problem: 'refused', reason: error.message }));
    // A resumed lease needs no timeout: it ends with the deadline of its lease unit.
    if (resumed === null)
      after(DECIDED_MS, () =>
        this.#giveUp({
          problem: 'not-confirmed',
          reason: `${name} did not get ready to lead here in time`,
        }),
      );
  }

  async #end(result: RunResult, isResumed: boolean): Promise<void> {
    const { name } = this.#file;
    this.#link.close();
    // The lease of an earlier supervisor was lost, and the unit may still lead.
    if (isResumed && this.#primary === null) await endLeftover(name);
    rmSync(clientFile(name), { force: true });
    const dropped = this.#primary === null ? dropLease(name) : this.#primary.dropLease();
    // A host that did not lead lets the others go first.
    await this.#link.ended(
      !this.#isConfirmed || (result.kind === 'stopped' && result.cause === 'check'),
    );
    await dropped;
  }

  /** Call this before you answer the unit: if it has restarted, it must not hear that it leads until it is fenced again. */
  async ensureUnitFenced(): Promise<void> {
    const covering = this.#primary?.ensureCgroupFenced();
    if (covering != null) await Promise.race([covering, this.result]);
  }

  /** The unit knows that it leads. */
  get isConfirmed(): boolean {
    return this.#isConfirmed;
  }

  /** 0: the unit must not lead. */
  get remainingMs(): number {
    return this.#isConfirmed ? (this.#primary?.remainingMs ?? 0) : 0;
  }

  /** Call this before the unit hears that it may lead. The next supervisor continues this lease. Returns false if it has ended. */
  confirm(): boolean {
    if (this.#isConfirmed) return this.remainingMs > 0;
    if (this.#primary === null || this.#primary.remainingMs === 0) return false;
    this.#isConfirmed = true;
    this.#primary.keepAlive(this.#leadMs);
    writeFileSync(clientFile(this.#file.name), this.#link.clientId ?? '');
    return true;
  }

  /** Why the unit has to hand over now. Null: it does not. */
  get mustEnd(): string | null {
    return this.#mustEnd;
  }

  /** A sign of life of the leading unit. `forMs`: the time until the next one is due. Null: never, for example while Patroni is paused. */
  keepAlive(forMs: number | null): void {
    this.#primary?.keepAlive(forMs);
  }

  /** The unit has said that it leads without further signs of life, for example because Patroni is paused. */
  get needsNoSign(): boolean {
    return this.#primary?.needsNoSign === true;
  }

  /** The unit says that it does not lead any more. */
  giveBack(): void {
    this.#giveUp({ problem: 'refused', reason: 'it was given back' });
    void this.#primary?.giveBack(this.#isConfirmed);
  }

  /** The unit has `stop-time` to hand over. */
  stop(reason: string): void {
    this.#mustEnd ??= reason;
    this.#supervisor.end(reason);
  }

  /** Has no effect if this host holds the lock. */
  #giveUp(why: NotHeld): void {
    this.#decide(why);
    this.#supervisor.leaveIt();
  }
}

/** The lease client of this host, for the next supervisor. */
export function clientFile(name: string): string {
  return join(RUN_DIR, name, 'client');
}

function notHeld(reason: string | Failure, line: LeaseNotHeldJson | null): NotHeld {
  if (reason instanceof Failure) return { problem: 'not-quorate', reason: reason.message };
  const { cause } = line ?? {};
  return {
    problem: cause === 'taken' ? 'taken' : cause === undefined ? 'not-quorate' : 'refused',
    reason,
  };
}

function inodeOf(path: string): number | undefined {
  return statSync(path, { throwIfNoEntry: false })?.ino;
}

/** The cgroup of the unit while this host leads. */
class Primary implements ChildGroup {
  readonly #hooks: ChildHooks;
  readonly #file: ServiceFile;
  readonly #slice: Slice;
  readonly #account: UnitAccount;
  readonly #lease: LeaseUnit;
  readonly #kernelFence: KernelFence;
  /** Only while it leads: a standby must be able to send packets. After a kill, systemd creates this cgroup again. */
  readonly #cgroup: string;
  /** Identifies the cgroup that has the kernel fence. */
  #inode: number | undefined;
  /** Null unless the kernel fence is being attached. */
  #covering: Promise<void> | null = null;
  /** Resolves when nothing can outlive the lease any more, with null, or with the reason why that failed. */
  readonly isFenced: Promise<string | null>;
  readonly #signFile: string;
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
      // No timeout: a lease unit that started after this call gave up would have no deadline, and would kill the standby.
      .then(() => this.#lease.start(0))
      // For example, /run is full.
      .catch(({ message }: Error) => message);
    this.#signFile = join(RUN_DIR, name, 'sign');
    // An earlier supervisor may have known that no sign is needed.
    const forMs = readText(this.#signFile);
    this.keepAlive(forMs === 'not needed' ? null : leadMs);
  }

  /**
   * When the unit restarts, systemd replaces its cgroup, and the new one has no kernel fence. We
   * can't fence the slice instead: lifting that fence for the next standby would also release the
   * packets that a killed leader has left behind. Returns null if there is nothing to wait for.
   */
  ensureCgroupFenced(): Promise<void> | null {
    if (this.#covering !== null) return this.#covering;
    // After the lead, a new cgroup belongs to a standby.
    if (this.#phase === 'killed' || this.#phase === 'given-back' || this.#hooks.leaseMs() <= 0)
      return null;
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

  get needsNoSign(): boolean {
    return readText(this.#signFile) === 'not needed';
  }

  keepAlive(forMs: number | null): void {
    clearTimeout(this.#timer);
    const sign = forMs === null ? 'not needed' : '';
    if (sign !== readText(this.#signFile)) writeFileSync(this.#signFile, sign);
    if (forMs === null || this.#phase !== 'leading') return;
    this.#timer = setTimeout(() => {
      this.#phase = 'hanging';
      this.#hooks.onUnhealthy(
        `${this.#file.unit} has not said for ${Math.round(forMs / 1000)} s that it leads`,
      );
    }, forMs);
  }

  /** `mayLead`: the unit has heard that it leads. */
  async giveBack(mayLead: boolean): Promise<void> {
    if (this.#phase !== 'leading') return;
    clearTimeout(this.#timer);
    this.#phase = 'giving-back';
    const { standbyCheck } = this.#file;
    const isStandby = standbyCheck === null ? !mayLead : await this.#succeeds(standbyCheck);
    // It may have been killed in the meantime.
    if (this.#phase !== 'giving-back') return;
    // Kill a unit that may still lead; systemd restarts it as a standby. If the check failed, the unit has a bug, or did not ask for this.
    if (!isStandby) return this.signal('SIGKILL');
    this.#phase = 'given-back';
    this.#hooks.onEnd({ kind: 'exit', code: 0 });
  }

  /** Runs a shell command. Does not wait for its end after a kill: a process that is blocked on a file system ignores even SIGKILL. */
  async #succeeds(text: string): Promise<boolean> {
    const env = { [SLICE_VARIABLE]: this.#slice.name };
    const { ended, kill } = this.#account.startCheck({ kind: 'shell', text }, CHECK_MS, env);
    return Promise.race([
      ended.then((failure) => failure === null),
      pause(CHECK_MS, false),
    ]).finally(kill);
  }

  /** A request to end is part of the next answer to the unit, which then hands over without losing data. */
  signal(name: NodeJS.Signals): void {
    if ((name !== 'SIGKILL' && this.#phase !== 'hanging') || this.#phase === 'given-back') return;
    this.#slice.kill();
    if (this.#phase === 'killed') return;
    this.#phase = 'killed';
    // Report the end asynchronously, because the supervisor may be calling this while it checks its group.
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
    rmSync(this.#signFile, { force: true });
  }
}
