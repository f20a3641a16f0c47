// Starts the command of `quorate run`, and tracks its *group*: the command and all its descendants.
// None of them may outlive the lease, no matter what gets killed or when. workload-runner.ts
// decides when they have to end.
//
// If `run` itself is stopped or killed, it can't enforce the deadline. So a separate *guard*
// process (deadline-guard.ts) enforces it too, and the command only starts once that guard is
// ready. If both are killed at once, the kernel still kills the command's main process, provided
// that setpriv is installed.
//
// We find the descendants through the command's Unix session and, if we can create one, its own
// cgroup. A daemon leaves the session with `setsid`, but stays in the cgroup. We can't track a
// login (`su -` under systemd) or a container, because they leave both (escapes.ts). A cgroup also
// allows a *kernel fence*, which drops the command's packets once the lease has ended
// (kernel-fence.ts).

import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import {
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmdirSync,
  writeFileSync,
} from 'node:fs';
import { basename, join, relative } from 'node:path';
import type { Writable } from 'node:stream';
import { DeadlineGuard, guardScript } from './deadline-guard.ts';
import { KernelFence } from './kernel-fence.ts';

export type ChildEnd =
  | { readonly kind: 'exit'; readonly code: number }
  | { readonly kind: 'signal'; readonly signal: NodeJS.Signals };

/** The processes of a workload, as its runner controls them. Services implement this too. */
export interface ChildGroup {
  /**
   * SIGTERM asks the workload to stop, and SIGKILL kills it. What other signals do depends on the
   * implementation.
   */
  signal(name: NodeJS.Signals): void;
  /** Asks for a graceful shutdown. If this is missing, all processes get SIGTERM instead. */
  terminate?(): void;
  /**
   * Whether only helper daemons such as ssh-agent are left, which aren't worth waiting for. Always
   * false without a cgroup.
   */
  hasOnlyHelpers?(): boolean;
  /** Whether all of the command's processes are dead. */
  isGone(): boolean;
  /** Returns the names of the processes that are still alive, for messages. */
  names?(): readonly string[];
  /** Passes the current deadline on to the guard and the kernel fence. Call this often. */
  prolong(): void;
  /** Dismisses the guard and cleans up. Call this once all processes have ended. */
  release(): void;
}

/** What a workload knows about its lease, and how it reports to its runner. */
export interface WorkloadContext {
  /** The time until every process must get SIGKILL, even if `run` is stopped or killed. */
  readonly killInMs: () => number;
  /** The time left on the lease. */
  readonly leaseLeftMs: () => number;
  /** The time until another host may start the command. */
  readonly takeoverInMs: () => number;
  /**
   * A service doesn't start until this promise resolves. A rejection counts as a failure to start.
   */
  readonly isReady?: Promise<unknown>;
  /** Called when the service has finished starting. */
  readonly onStarted?: () => void;
  /** Called when the main process has ended. Others may still be running. */
  readonly onEnd: (end: ChildEnd) => void;
  /** Called if the command could not be started. */
  readonly onFailure: (reason: string) => void;
  /**
   * Called if the runner should give up. Either the guard has failed, or `run` missed the
   * deadline and the guard had to kill the command.
   */
  readonly onUnguarded: (reason: string) => void;
  /**
   * Called if the service should be stopped although it hasn't ended: for example, because it fails
   * its health check, has lost its address, or is stuck in systemd's queue.
   */
  readonly onUnhealthy: (reason: string) => void;
}

export type StartChild = (
  env: Readonly<Record<string, string | undefined>>,
  context: WorkloadContext,
) => ChildGroup;

/** What this host offers to keep a command from outliving its lease. */
export interface HostFeatures {
  /** The program that makes the kernel kill the command when `run` dies, or null if missing. */
  readonly deathSignalTool: string | null;
  /** The parent of the commands' cgroups, or null if we can't create cgroups. */
  readonly parentCgroup: string | null;
  readonly kernelFence: KernelFence;
}

/** `onFenceOutage` is called with a message if the kernel fence breaks (`KernelFence.outage`). */
export function findHostFeatures(onFenceOutage?: (message: string) => void): HostFeatures {
  return {
    deathSignalTool: findDeathSignalTool(),
    parentCgroup: findParentCgroup(),
    kernelFence: new KernelFence(onFenceOutage),
  };
}

/** Returns `setpriv`, or null if it is missing or too old to have `--pdeathsig`. */
function findDeathSignalTool(): string | null {
  const { status, error } = spawnSync('setpriv', ['--pdeathsig', 'KILL', 'true'], {
    stdio: 'ignore',
  });
  return error === undefined && status === 0 ? 'setpriv' : null;
}

/**
 * Returns our own cgroup if we can create cgroups under it, and otherwise null. Whether we can
 * depends on owners, mounts and controllers, so we simply try.
 */
function findParentCgroup(): string | null {
  try {
    const [, root = '', mountedAt = ''] =
      /^\S+ \S+ \S+ (\S+) (\S+) .* - cgroup2 /m.exec(
        readFileSync('/proc/self/mountinfo', 'utf8'),
      ) ?? [];
    const [, path = ''] = /^0::(.*)$/m.exec(readFileSync('/proc/self/cgroup', 'utf8')) ?? [];
    const ownCgroup = join(mountedAt, relative(root, path));
    const { status } = spawnSync(
      '/bin/sh',
      ['-c', CGROUP_TRIAL_SCRIPT, ownCgroup, newCgroupPath(ownCgroup)],
      {
        stdio: 'ignore',
      },
    );
    return status === 0 ? ownCgroup : null;
  } catch {
    return null;
  }
}

/**
 * Tests whether we can create the cgroup `$1` and move into it, and whether it has `cgroup.kill`.
 * Afterward, the script returns to the cgroup `$0` and cleans up.
 */
const CGROUP_TRIAL_SCRIPT = `[ -w "$0/cgroup.procs" ] || exit 1
mkdir "$1" && echo $$ >"$1/cgroup.procs" && [ -e "$1/cgroup.kill" ]
result=$?
echo $$ >"$0/cgroup.procs"
rmdir "$1"
exit $result`;

function newCgroupPath(parent: string): string {
  return join(parent, `quorate-run-${randomUUID()}`);
}

// The *gate* is a shell that starts the command once we write to descriptor 3. It first checks that
// `run` (pid `$0`) is still its parent, and so still alive.
const GATE_SCRIPT = `read -r _ <&3 && [ "$PPID" = "$0" ] && exec "$@" 3<&-`;

/** Returns a function that starts the program in a new group each time it is called. */
export function createChildStarter(
  program: string,
  args: readonly string[],
  features: HostFeatures,
): StartChild {
  const { deathSignalTool, parentCgroup, kernelFence } = features;
  const launcher = deathSignalTool === null ? [] : [deathSignalTool, '--pdeathsig', 'KILL', '--'];
  return (env, context) => {
    const argv = [
      ...launcher,
      '/bin/sh',
      '-c',
      GATE_SCRIPT,
      String(process.pid),
      ...envPrefixForShell(env),
      program,
      ...args,
    ];
    return new CommandGroup(
      argv,
      env,
      parentCgroup === null ? null : newCgroupPath(parentCgroup),
      kernelFence,
      context,
    );
  };
}

/**
 * Returns an `env NAME=VALUE…` prefix for the command, if it needs one. The gate is a shell, and
 * some shells drop variables with names like `spring.profile`.
 */
function envPrefixForShell(env: Readonly<Record<string, string | undefined>>): string[] {
  const atRiskVariables = Object.entries(env).filter(
    ([name, value]) => value !== undefined && !/^[A-Za-z_]\w*$/.test(name),
  );
  return atRiskVariables.length === 0
    ? []
    : ['env', ...atRiskVariables.map(([name, value]) => `${name}=${value}`)];
}

const PAUSED_REASON =
  'this `quorate run` was paused: it or the machine was stopped, or had no CPU time';

/** These signals make a server reload or reopen its logs, but would kill its workers. */
const RELOAD_SIGNALS: ReadonlySet<NodeJS.Signals> = new Set(['SIGHUP', 'SIGUSR1', 'SIGUSR2']);

const SHELLS = ['sh', 'ash', 'bash', 'busybox', 'dash', 'ksh', 'zsh'];
/** Daemons that gpg and ssh start to hold their keys. They never exit by themselves. */
const HELPER_DAEMONS = ['dirmngr', 'gpg-agent', 'keyboxd', 'scdaemon', 'ssh-agent'];

/** A command's group. The constructor spawns the gate (`GATE_SCRIPT`), which execs the command. */
class CommandGroup implements ChildGroup {
  readonly #cgroup: string | null;
  readonly #kernelFence: KernelFence;
  readonly #context: WorkloadContext;
  readonly #child: ChildProcess;
  #guard: DeadlineGuard | null = null;
  #isGuardKilling = false;
  /** Whether we must send SIGTERM to the other processes once the main one has exited. */
  #areOthersOwedSigterm = false;
  /**
   * The pid of a process that was alive at the last check. While it lives, `isGone` needn't search
   * all of /proc.
   */
  #survivorPid: string | null = null;

  constructor(
    [file = '', ...args]: readonly string[],
    env: NodeJS.ProcessEnv,
    cgroup: string | null,
    kernelFence: KernelFence,
    context: WorkloadContext,
  ) {
    this.#cgroup = cgroup;
    this.#kernelFence = kernelFence;
    this.#context = context;
    try {
      // `detached` calls setsid, so Ctrl-C only reaches the runner, which forwards it.
      this.#child = spawn(file, args, {
        stdio: ['inherit', 'inherit', 'inherit', 'pipe'],
        detached: true,
        env,
      });
      this.#child.once('error', (error) => context.onFailure(error.message));
      this.#child.once('exit', (code, signal) => {
        // If the guard killed the command, the guard's report may still be in its pipe.
        // `setImmediate` lets Node read the report first, which sets `#isGuardKilling`.
        setImmediate(() => {
          if (signal === 'SIGKILL' && this.#isGuardKilling) context.onUnguarded(PAUSED_REASON);
          if (this.#areOthersOwedSigterm) this.signal('SIGTERM');
          context.onEnd(
            signal === null ? { kind: 'exit', code: code ?? 0 } : { kind: 'signal', signal },
          );
        });
      });
      const { pid } = this.#child;
      if (pid !== undefined) {
        void this.#openGate(pid, this.#child.stdio[3] as Writable).catch(({ message }) =>
          context.onFailure(message),
        );
      }
    } catch (error) {
      this.release();
      throw error;
    }
  }

  /** Sets up the cgroup, the kernel fence and the guard, and then lets the command start. */
  async #openGate(pid: number, gate: Writable): Promise<void> {
    gate.on('error', () => {});
    try {
      let fenceAttached: Promise<unknown> | null = null;
      if (this.#cgroup !== null) {
        mkdirSync(this.#cgroup);
        fenceAttached = this.#kernelFence.attach(this.#cgroup, this.#context.leaseLeftMs);
      }
      const killScript = guardScript('kill-group.sh');
      this.#guard = new DeadlineGuard({
        killScript,
        nodeKillScript: guardScript('kill-group.cjs'),
        env: { session: String(pid), cgroup: this.#cgroup ?? '', killScript },
        killsAtPipeEnd: true,
        killInMs: this.#context.killInMs,
        onKill: () => {
          this.#isGuardKilling = true;
        },
        onFailure: this.#context.onUnguarded,
      });

      if (this.#cgroup !== null) writeFileSync(join(this.#cgroup, 'cgroup.procs'), String(pid));
      await this.#guard.ready;
      await fenceAttached;
      gate.write('\n');
    } finally {
      // If we wrote nothing to the gate, the child exits without starting the command.
      gate.end();
    }
  }

  /**
   * Sends a signal to all processes. A reload signal, such as SIGHUP, goes to the main one alone.
   */
  signal(name: NodeJS.Signals): void {
    const { pid } = this.#child;
    if (pid === undefined) return;
    if (RELOAD_SIGNALS.has(name)) return this.#signalMainProcess(pid, name);
    if (name === 'SIGTERM') this.#areOthersOwedSigterm = false;
    if (name === 'SIGKILL') this.#killCgroup();
    const living = this.#listProcesses().filter(({ isDead }) => !isDead);
    // Signal whole process groups, which also catches processes that are being forked right now.
    for (const processGroup of new Set([pid, ...living.map(({ processGroup: group }) => group)])) {
      try {
        process.kill(-processGroup, name);
      } catch {
        // The process group is empty, or belongs to another user. We can ignore both cases here,
        // because the runner learns of any survivor from `isGone`.
      }
    }
  }

  /**
   * Sends SIGTERM to the main process, and to the others once it has exited. Signaling all at once
   * would kill Celery's workers in mid-task, and a server under tini would get the signal twice.
   *
   * The exception is a main process that may be a shell. A shell doesn't pass the signal on, and
   * may wait for its child, so we then signal all processes.
   */
  terminate(): void {
    const { pid, exitCode, signalCode } = this.#child;
    if (pid === undefined || (exitCode ?? signalCode) !== null || mayBeShell(pid)) {
      return this.signal('SIGTERM');
    }
    this.#areOthersOwedSigterm = true;
    this.#signalMainProcess(pid, 'SIGTERM');
  }

  hasOnlyHelpers(): boolean {
    const inCgroup = readProcesses(this.#readCgroupFile('cgroup.procs').split('\n'));
    const isHelper = (name: string): boolean => HELPER_DAEMONS.includes(name);
    // Check the cgroup first, which usually saves us a search of /proc.
    return (
      inCgroup.length > 0 &&
      inCgroup.every(({ name }) => isHelper(name)) &&
      this.names().every(isHelper)
    );
  }

  #signalMainProcess(pid: number, name: NodeJS.Signals): void {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    try {
      process.kill(pid, name);
    } catch {
      // The process belongs to another user. We avoid `ChildProcess.kill`, because it would emit
      // `error`, which we treat as a failure to start.
    }
  }

  isGone(): boolean {
    const { pid } = this.#child;
    if (pid === undefined) return true;
    if (this.#readCgroupFile('cgroup.events').includes('populated 1')) return false;
    const survivor = this.#survivorPid === null ? null : readProcess(this.#survivorPid);
    if (survivor !== null && survivor.session === pid && !survivor.isDead) return false;
    const processes = this.#listProcesses();
    this.#survivorPid = processes.find(({ isDead }) => !isDead)?.pid ?? null;
    // Zombies count as gone. They are harmless, and stay forever if a container's PID 1 doesn't
    // reap them.
    if (processes.length > 0) return processes.every(({ isDead }) => isDead);

    // We found no process, but there may be no /proc to search. So we probe the process group.
    try {
      process.kill(-pid, 0);
      return false;
    } catch (error) {
      // EPERM means that a process exists but belongs to another user.
      return (error as NodeJS.ErrnoException).code !== 'EPERM';
    }
  }

  names(): readonly string[] {
    const living = this.#listProcesses().filter(({ isDead }) => !isDead);
    return [...new Set(living.map(({ name }) => name))];
  }

  prolong(): void {
    this.#guard?.prolong();
    if (this.#cgroup !== null) this.#kernelFence.extend(this.#cgroup);
  }

  release(): void {
    this.#guard?.dismiss();
    if (this.#cgroup === null) return;
    this.#kernelFence.release(this.#cgroup);
    try {
      rmdirSync(this.#cgroup);
    } catch {
      // The guard has already removed the cgroup, or the command created others inside it. Those
      // are empty, so they can stay.
    }
  }

  #killCgroup(): void {
    if (this.#cgroup === null) return;
    try {
      writeFileSync(join(this.#cgroup, 'cgroup.kill'), '1');
    } catch (error) {
      if (!isCgroupGoneError(error)) throw error;
    }
  }

  /** Returns the contents of one of the cgroup's files, or '' if there is no cgroup. */
  #readCgroupFile(file: string): string {
    if (this.#cgroup === null) return '';
    try {
      return readFileSync(join(this.#cgroup, file), 'latin1');
    } catch (error) {
      if (isCgroupGoneError(error)) return '';
      throw error;
    }
  }

  /**
   * Lists the processes in the command's cgroup or session, some of them twice. Without Linux's
   * /proc, the list is empty.
   */
  #listProcesses(): ProcessInfo[] {
    if (process.platform !== 'linux') return [];
    const session = this.#child.pid;
    const inCgroup = readProcesses(this.#readCgroupFile('cgroup.procs').split('\n'));
    const inSession = readProcesses(readdirSync('/proc')).filter(
      (info) => info.session === session,
    );
    return [...inCgroup, ...inSession];
  }
}

/** Whether the process is a shell. Also true if we can't tell. */
function mayBeShell(pid: number): boolean {
  try {
    // After an upgrade of the shell, its path ends in " (deleted)".
    return SHELLS.includes(basename(readlinkSync(`/proc/${pid}/exe`)).split(' ')[0]!);
  } catch {
    return true;
  }
}

/** Whether an error means that the cgroup is gone. The guard removes it after killing the group. */
function isCgroupGoneError(error: unknown): boolean {
  return ['ENOENT', 'ENODEV'].includes((error as NodeJS.ErrnoException).code ?? '');
}

interface ProcessInfo {
  readonly pid: string;
  readonly name: string;
  readonly processGroup: number;
  readonly session: number;
  readonly isDead: boolean;
}

function readProcesses(pids: readonly string[]): ProcessInfo[] {
  return pids.map(readProcess).filter((info) => info !== null);
}

/** Reads a process's entry in /proc. Returns null if there is no such process. */
function readProcess(pid: string): ProcessInfo | null {
  if (!/^\d+$/.test(pid)) return null;
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'latin1');
    // The format is `pid (name) state ppid pgrp session …`. The name can contain anything, so we
    // start after the last parenthesis.
    const [state, , group, session] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    return {
      pid,
      name: stat.slice(stat.indexOf('(') + 1, stat.lastIndexOf(')')),
      processGroup: Number(group),
      session: Number(session),
      isDead: state === 'Z' || state === 'X',
    };
  } catch {
    return null;
  }
}
