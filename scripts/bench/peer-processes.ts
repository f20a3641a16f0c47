// Runs the servers of etcd or serf on loopback. Any that are left when we exit are killed.

import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { Fleet } from '../../test/support/agents/fleet.ts';

/** If the program is missing, this also tells the user what the table will lack. */
export function isInstalled(
  program: 'etcd' | 'etcdctl' | 'keepalived' | 'serf' | 'strace',
): boolean {
  if (spawnSync(program, ['--version']).error === undefined) return true;
  process.stderr.write(`install ${program} to compare with it\n`);
  return false;
}

export class PeerProcesses {
  /** Provides addresses, and paths on the disk that quorate's agents use. */
  readonly fleet = new Fleet();
  readonly #children: ChildProcess[] = [];
  readonly #killAll = (): void => {
    for (const child of this.#children) child.kill('SIGKILL');
  };

  constructor() {
    // This must run before the fleet removes the directory that the servers write to.
    process.prependOnceListener('exit', this.#killAll);
  }

  get pids(): number[] {
    return this.#children.map(({ pid }) => pid!);
  }

  start(program: string, args: readonly string[]): void {
    this.#children.push(spawn(program, args, { stdio: 'ignore' }));
  }

  async close(): Promise<void> {
    for (const child of this.#children) if (child.kill('SIGKILL')) await once(child, 'exit');
    process.off('exit', this.#killAll);
    await this.fleet.close();
  }
}
