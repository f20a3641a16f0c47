// A host for tests of the default socket paths. It has its own /run, /tmp and loopback network, and
// its own changes to /etc, so it neither sees nor disturbs the agents of this machine. It needs the
// tags `mounts`, `other-users` and `ip`.

import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { dirname } from 'node:path';
import { onTestFinished } from 'vitest';
import { root } from '../root.ts';
import { until } from '../until.ts';
import { PATH_WITH_SBIN } from '../vitest/requirements.ts';
import { captureOutput, signalTree, startProgram } from './child.ts';

export type User = 'root' | 'nobody';

/** Where the host has a copy of the build, which every user may read. Scripts start there. */
const CLONE = '/run/clone';

const BOOT_SCRIPT = `set -e
ip link set lo up
mount -t tmpfs -o mode=755 run /run
mkdir -p ${CLONE} /run/bin /run/etc/changes /run/etc/work
cp -r --parents dist .cache/playground package.json ${CLONE}
chmod -R a+rX ${CLONE}
ln -s ${CLONE}/dist/quorate.cjs /run/bin/quorate
mount -t overlay -o lowerdir=/etc,upperdir=/run/etc/changes,workdir=/run/etc/work etc /etc
rm -rf /etc/quorate
mount -t tmpfs -o mode=1777 tmp /tmp
echo booted
exec cat`;

export interface Script {
  readonly child: ChildProcess;
  /** Returns what the script has printed so far, on both of its outputs. */
  readonly output: () => string;
  /** Resolves with the exit code, once all the output has been read. */
  readonly ended: Promise<number | null>;
}

export class PrivateHost {
  /** The process that keeps the namespaces alive. */
  readonly #pid: number;

  private constructor(pid: number) {
    this.#pid = pid;
  }

  static async boot(): Promise<PrivateHost> {
    const child = startProgram('unshare', ['--mount', '--net', 'sh', '-c', BOOT_SCRIPT], {
      cwd: root,
      env: { PATH: PATH_WITH_SBIN },
    });
    const output = captureOutput(child);
    await until(() => output().includes('booted') || child.exitCode !== null, 'it boots', 30_000);
    if (child.exitCode !== null) throw new Error(`the host did not boot: ${output()}`);
    return new PrivateHost(child.pid!);
  }

  /** Starts a bash script, and kills it and its descendants when the test ends. */
  start(user: User, script: string): Script {
    const group = user === 'root' ? 0 : 65_534;
    const child = startProgram(
      'nsenter',
      [
        ...[`--target=${this.#pid}`, '--mount', '--net'],
        ...['setpriv', `--reuid=${user}`, `--regid=${group}`, '--clear-groups'],
        ...['env', `--chdir=${CLONE}`, 'bash', '--norc', '-O', 'expand_aliases', '-c', script],
      ],
      { env: { PATH: `/run/bin:${dirname(process.execPath)}:${PATH_WITH_SBIN}` } },
    );
    onTestFinished(() => {
      if (child.exitCode === null && child.signalCode === null) signalTree(child.pid!, 'SIGKILL');
    });
    return {
      child,
      output: captureOutput(child),
      ended: once(child, 'close').then(([code]) => code),
    };
  }

  /** Runs a bash script to its end. */
  async run(user: User, script: string): Promise<{ code: number | null; output: string }> {
    const { ended, output } = this.start(user, script);
    return { code: await ended, output: output() };
  }

  /** Starts the host's real agent, named `real`, and waits until it is quorate. */
  async startRealAgent(): Promise<Script> {
    const agent = this.start(
      'root',
      `install -d -m 755 /run/quorate
      exec quorate agent --name real --max-voters 1 --bind 127.0.0.1:7946 --state-dir /run/state`,
    );
    const { code, output } = await this.run(
      'root',
      'quorate wait member=real && quorate wait quorate',
    );
    if (code !== 0) throw new Error(`the real agent did not start: ${output}${agent.output()}`);
    return agent;
  }
}
