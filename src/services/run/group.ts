// The command of `run` with all its child processes. None of them may survive `run`, whatever is killed and when:
//
// A guard (client/deadline-guard.ts) kills everything at the end of the lease if `run` does not, for example because it is stopped or dead.
// The command starts only when its guard is ready. If both are killed at once, the kernel still kills the command itself (with setpriv, if
// it is installed).
//
// With a cgroup, the kernel also drops all packets of the command from the end of the lease on (kernel-fence.ts).
//
// "Everything" is the session of the command, which processes can leave with `setsid`, and its own cgroup if one can be created. Daemons
// cannot leave a cgroup, but a login (`su -` with systemd) does. supervisor.ts decides when the command ends.

import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import type { Writable } from 'node:stream';
import { Guard } from '../../client/deadline-guard.ts';
import { KernelFence } from './kernel-fence.ts';

export type ChildEnd =
  | { readonly kind: 'exit'; readonly code: number }
  | { readonly kind: 'signal'; readonly signal: NodeJS.Signals };

export interface ChildGroup {
  /** Sends a signal to all processes. */
  signal(name: NodeJS.Signals): void;
  /** Whether no process of the command can act any more. */
  isGone(): boolean;
  /** Call this often: it tells the guard about a longer lease. */
  prolong(): void;
  /** Call this when all processes have ended. It ends the guard. */
  release(): void;
}

export interface ChildHooks {
  /** The time until all processes have to be dead, even if `run` is stopped or killed. */
  readonly killInMs: () => number;
  /** The remaining lease. */
  readonly leaseMs: () => number;
  /** The time until another host may start the command. */
  readonly takeoverInMs: () => number;
  /** A service only starts when this has resolved. If it rejects, `onFailure` is called. */
  readonly isReady?: Promise<unknown>;
  /** The unit of a service reports that it is ready. */
  readonly onStarted?: () => void;
  readonly onEnd: (end: ChildEnd) => void;
  /** The command could not be started. */
  readonly onFailure: (reason: string) => void;
  /** The command has no guard, or the guard killed it because `run` did not. */
  readonly onUnguarded: (reason: string) => void;
  /** A service runs, but its health check failed, or it has lost its address. */
  readonly onUnhealthy: (reason: string) => void;
}

export type StartChild = (
  env: Readonly<Record<string, string | undefined>>,
  hooks: ChildHooks,
) => ChildGroup;

/** The features of this host. */
export interface HostFeatures {
  readonly deathSignalTool: string | null;
  /** The parent cgroup for commands. */
  readonly cgroup: string | null;
  readonly kernelFence: KernelFence;
}

export function findHostFeatures(): HostFeatures {
  return {
    deathSignalTool: findDeathSignalTool(),
    cgroup: findCgroup(),
    kernelFence: new KernelFence(),
  };
}

/** Finds `setpriv`, which makes the kernel kill the command when `run` dies. Null if it is missing or too old. */
function findDeathSignalTool(): string | null {
  const { status, error } = spawnSync('setpriv', ['--pdeathsig', 'KILL', 'true'], {
    stdio: 'ignore',
  });
  return error === undefined && status === 0 ? 'setpriv' : null;
}

/** Returns the cgroup of this process if it can create cgroups there. It tries that, because owners, mounts and controllers all matter. */
function findCgroup(): string | null {
  try {
    const [, root = '', mountedAt = ''] =
      /^\S+ \S+ \S+ (\S+) (\S+) .* - cgroup2 /m.exec(
        readFileSync('/proc/self/mountinfo', 'utf8'),
      ) ?? [];
    const [, path = ''] = /^0::(.*)$/m.exec(readFileSync('/proc/self/cgroup', 'utf8')) ?? [];
    const own = join(mountedAt, relative(root, path));
    const { status } = spawnSync('/bin/sh', ['-c', TRIAL, own, newCgroup(own)], {
      stdio: 'ignore',
    });
    return status === 0 ? own : null;
  } catch {
    return null;
  }
}

const TRIAL = `[ -w "$0/cgroup.procs" ] || exit 1
mkdir "$1" && echo $$ >"$1/cgroup.procs" && [ -e "$1/cgroup.kill" ]
result=$?
echo $$ >"$0/cgroup.procs"
rmdir "$1"
exit $result`;

function newCgroup(parent: string): string {
  return join(parent, `quorate-run-${randomUUID()}`);
}

// `$0` is the process id of `run`. If `run` is dead by now, the command is not started.
const GATE = `read -r _ <&3 && [ "$PPID" = "$0" ] && exec "$@" 3<&-`;

// The fields of a stat are explained in `readProcess` below. Processes can fork while others are killed, so this repeats until none is left. The
// first round uses only builtins: under a fork bomb, no program can be started.
const KILL = `[ "$cgroup" ] && echo 1 >"$cgroup/cgroup.kill"
kill -s KILL -- "-$session"
for pause in 0 0 0 0 0 1 1 1 1 1; do
  living=
  for stat in /proc/[0-9]*/stat; do
    read -r line <"$stat" || continue
    set -- \${line##*) }
    [ "$4" = "$session" ] && [ "$1" != Z ] && living=yes && kill -s KILL -- "-$3"
  done
  [ -z "$cgroup" ] || rmdir "$cgroup"
  [ "$living" ] || [ -d "$cgroup" ] || break
  [ $pause = 0 ] || sleep $pause
done`;

export function childStarter(
  program: string,
  args: readonly string[],
  features: HostFeatures,
): StartChild {
  const { deathSignalTool, cgroup, kernelFence } = features;
  const tie = deathSignalTool === null ? [] : [deathSignalTool, '--pdeathsig', 'KILL', '--'];
  return (env, hooks) => {
    const words = [
      ...tie,
      '/bin/sh',
      '-c',
      GATE,
      String(process.pid),
      ...oddlyNamed(env),
      program,
      ...args,
    ];
    return new Group(words, env, cgroup === null ? null : newCgroup(cgroup), kernelFence, hooks);
  };
}

/** Some shells drop variables whose names are invalid in a shell, such as `spring.profile`. `env` sets them again. */
function oddlyNamed(env: Readonly<Record<string, string | undefined>>): string[] {
  const odd = Object.entries(env).filter(
    ([name, value]) => value !== undefined && !/^[A-Za-z_]\w*$/.test(name),
  );
  return odd.length === 0 ? [] : ['env', ...odd.map(([name, value]) => `${name}=${value}`)];
}

const STOOD_STILL =
  'this `quorate run` was paused: it or the machine was stopped, or had no CPU time';

class Group implements ChildGroup {
  readonly #cgroup: string | null;
  readonly #kernelFence: KernelFence;
  readonly #hooks: ChildHooks;
  readonly #child: ChildProcess;
  #guard: Guard | null = null;
  #isGuardKilling = false;

  constructor(
    [file = '', ...args]: readonly string[],
    env: NodeJS.ProcessEnv,
    cgroup: string | null,
    kernelFence: KernelFence,
    hooks: ChildHooks,
  ) {
    this.#cgroup = cgroup;
    this.#kernelFence = kernelFence;
    this.#hooks = hooks;
    try {
      // `detached` calls setsid, so Ctrl-C in a terminal only reaches the supervisor, which forwards it.
      this.#child = spawn(file, args, {
        stdio: ['inherit', 'inherit', 'inherit', 'pipe'],
        detached: true,
        env,
      });
      this.#child.once('error', (error) => hooks.onFailure(error.message));
      this.#child.once('exit', (code, signal) => {
        // The message of the guard may be read a moment later.
        setImmediate(() => {
          if (signal === 'SIGKILL' && this.#isGuardKilling) hooks.onUnguarded(STOOD_STILL);
          hooks.onEnd(
            signal === null ? { kind: 'exit', code: code ?? 0 } : { kind: 'signal', signal },
          );
        });
      });
      const { pid } = this.#child;
      if (pid !== undefined)
        void this.#openGate(pid, this.#child.stdio[3] as Writable).catch(({ message }) =>
          hooks.onFailure(message),
        );
    } catch (error) {
      this.release();
      throw error;
    }
  }

  async #openGate(pid: number, gate: Writable): Promise<void> {
    gate.on('error', () => {});
    try {
      let isCovered: Promise<unknown> | null = null;
      if (this.#cgroup !== null) {
        mkdirSync(this.#cgroup);
        isCovered = this.#kernelFence.cover(this.#cgroup, this.#hooks.leaseMs);
      }
      this.#guard = new Guard({
        kill: KILL,
        env: { session: String(pid), cgroup: this.#cgroup ?? '' },
        killsAtPipeEnd: true,
        killInMs: this.#hooks.killInMs,
        onKill: () => {
          this.#isGuardKilling = true;
        },
        onFailure: this.#hooks.onUnguarded,
      });
      if (this.#cgroup !== null) writeFileSync(join(this.#cgroup, 'cgroup.procs'), String(pid));
      await this.#guard.ready;
      await isCovered;
      gate.write('\n');
    } finally {
      // If nothing was written to the gate, the child exits without starting the command.
      gate.end();
    }
  }

  signal(name: NodeJS.Signals): void {
    const { pid } = this.#child;
    if (pid === undefined) return;
    if (name === 'SIGKILL') this.#killCgroup();
    const living = this.#seen().filter(({ isDead }) => !isDead);
    // Signal process groups, because that includes processes that are just being forked.
    for (const group of new Set([pid, ...living.map((one) => one.group)])) {
      try {
        process.kill(-group, name);
      } catch {
        // The group is empty, or belongs to another user by now. `isGone` checks that.
      }
    }
  }

  isGone(): boolean {
    const { pid } = this.#child;
    if (pid === undefined) return true;
    if (this.#ofCgroup('cgroup.events').includes('populated 1')) return false;
    const seen = this.#seen();
    // Zombies still exist if PID 1 of a container does not reap them, but they cannot do anything.
    if (seen.length > 0) return seen.every(({ isDead }) => isDead);
    try {
      process.kill(-pid, 0);
      return false;
    } catch (error) {
      // EPERM: the process exists and belongs to another user.
      return (error as NodeJS.ErrnoException).code !== 'EPERM';
    }
  }

  prolong(): void {
    this.#guard?.prolong();
    if (this.#cgroup !== null) this.#kernelFence.extend(this.#cgroup, this.#hooks.leaseMs);
  }

  release(): void {
    this.#guard?.end();
    if (this.#cgroup === null) return;
    this.#kernelFence.release(this.#cgroup);
    try {
      rmdirSync(this.#cgroup);
    } catch {
      // The command created cgroups inside this one. They are empty, so they can stay.
    }
  }

  #killCgroup(): void {
    if (this.#cgroup === null) return;
    try {
      writeFileSync(join(this.#cgroup, 'cgroup.kill'), '1');
    } catch (error) {
      if (!isRemoved(error)) throw error;
    }
  }

  #ofCgroup(file: string): string {
    if (this.#cgroup === null) return '';
    try {
      return readFileSync(join(this.#cgroup, file), 'latin1');
    } catch (error) {
      if (isRemoved(error)) return '';
      throw error;
    }
  }

  /** Returns nothing without /proc. */
  #seen(): Seen[] {
    if (process.platform !== 'linux') return [];
    const session = this.#child.pid;
    const inCgroup = this.#ofCgroup('cgroup.procs').split('\n').flatMap(readProcess);
    const inSession = readdirSync('/proc')
      .flatMap(readProcess)
      .filter((one) => one.session === session);
    return [...inCgroup, ...inSession];
  }
}

/** The guard has removed the cgroup after killing everything in it. */
function isRemoved(error: unknown): boolean {
  return ['ENOENT', 'ENODEV'].includes((error as NodeJS.ErrnoException).code ?? '');
}

interface Seen {
  readonly group: number;
  readonly session: number;
  readonly isDead: boolean;
}

function readProcess(pid: string): Seen[] {
  if (!/^\d+$/.test(pid)) return [];
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'latin1');
    // `pid (name) state ppid pgrp session …`: a name can contain any character, so parse only what follows the last parenthesis.
    const [state, , group, session] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    return [
      { group: Number(group), session: Number(session), isDead: state === 'Z' || state === 'X' },
    ];
  } catch {
    return [];
  }
}
