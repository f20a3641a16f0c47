// In each case, the *workloads* (the commands and services that run under our lease) are told to
// stop before the process ends.

import type { AgentExit } from '../base/errors.ts';
import { settingHint } from '../base/setting-hint.ts';
import type { ExitReason } from '../quorum/index.ts';
import type { HostContext } from './context.ts';
import type { Driver } from './driver.ts';
import type { LateRef } from './late-ref.ts';
import type { LeaseRegistry } from './leases/registry.ts';
import type { Lifetime } from './lifetime.ts';
import { OWN_DIRECTORY_HINT } from './state/identity.ts';

/**
 * How long the node may take to stop, on top of the time allowed for stopping the workloads
 * (`Timings.stopMs`). After that we exit anyway, and our peers will notice the silence.
 */
const STOP_TIMEOUT_MS = 5000;
const STOP_OVERDUE_LOG_FIELDS = {
  reason:
    'the agent could not stop in time: a command that ran under its lease may still be running, or the disk is not responding',
  hint: 'kill that command now, along with its `quorate run` if that is hung too: other hosts are about to take over',
};
const CLEAN_EXIT: AgentExit = { code: 0, message: '', hint: '' };

interface ShutdownDependencies extends Pick<HostContext, 'emit' | 'logger'> {
  readonly driver: LateRef<Driver>;
  readonly leases: LeaseRegistry;
  readonly lifetime: Lifetime;
}

export class Shutdown {
  readonly #deps: ShutdownDependencies;
  #hasCrashed = false;

  constructor(deps: ShutdownDependencies) {
    this.#deps = deps;
  }

  /**
   * Stops the agent cleanly. The workloads finish while we still hold the lease, and then the node
   * tells our peers that we are stopping.
   */
  async stop(): Promise<void> {
    const { leases, lifetime, logger } = this.#deps;
    const driver = this.#deps.driver.get();
    const woundDown = new Promise<void>((resolve) => leases.windDown(resolve));
    await Promise.race([woundDown, lifetime.finished]);
    if (lifetime.isEnding || this.#hasCrashed) {
      await lifetime.finished;
      return;
    }

    const timeout = setTimeout(() => {
      logger.error(STOP_OVERDUE_LOG_FIELDS, 'stopped-uncleanly');
      driver.halt();
      void lifetime.end(CLEAN_EXIT);
    }, STOP_TIMEOUT_MS + driver.node.timings.stopMs);
    driver.command({ kind: 'stop' }, () => {});
    await lifetime.finished;
    clearTimeout(timeout);
  }

  /** Ends the agent after the node has decided to exit. */
  exit(reason: ExitReason, message: string): void {
    void this.#deps.lifetime.end(agentExitFor(reason, message));
  }

  /**
   * Ends the agent with code 1 after a bug. We can no longer trust the node to fence this host, so
   * we stop the workloads ourselves.
   */
  crash(thrown: unknown): void {
    const { leases, lifetime, emit } = this.#deps;
    if (this.#hasCrashed || lifetime.isEnding) return;
    this.#hasCrashed = true;

    const driver = this.#deps.driver.get();
    const message = `internal error: ${thrown instanceof Error ? thrown.message : String(thrown)}`;
    driver.abandon(message);

    const { name, sessionNumber, timings } = driver.node;
    emit({ type: 'fenced', member: name, sessionNumber, reason: message });
    leases.stop({ sessionNumber, stopMs: timings.stopMs }, () => {
      void lifetime.end({ code: 1, message, hint: '' });
    });
  }
}

function agentExitFor(reason: ExitReason, message: string): AgentExit {
  if (reason === 'left' || reason === 'stopped') return CLEAN_EXIT;
  const failure: AgentExit = { code: 1, message, hint: hintFor(reason) };
  const mustRestart = reason === 'rejoin' || reason === 'recovered';
  return mustRestart ? { ...failure, mustRestart } : failure;
}

function hintFor(reason: ExitReason): string {
  switch (reason) {
    case 'name-clash':
      return `rename one of the hosts: hostnamectl set-hostname NAME. Or only its agent: ${settingHint('name', 'NAME')}`;
    case 'superseded':
      return OWN_DIRECTORY_HINT;
    case 'storage':
      return 'free some space or repair the disk, then start the agent again: it continues with its last state';
    default:
      return '';
  }
}
