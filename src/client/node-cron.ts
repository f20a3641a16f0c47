// `import { runCoordinator } from 'quorate/node-cron'`: tasks of the package node-cron that run on one host each time.

import type { Cluster } from './cluster.ts';
import { isError } from './error-classes.ts';

/** The interface of node-cron. */
export interface RunCoordinator {
  shouldRun(key: string, ttlMs: number): Promise<boolean>;
}

/** Such as `backup:2026-12-23T03:00:00.000Z`. */
const KEY = /^(.+):(\d{4}-.+Z)$/;
/** node-cron draws such a name for a task without one, so it has another name on each host. */
const RANDOM_NAME = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/;

/**
 * ```js
 * cron.setRunCoordinator(runCoordinator(connect()));
 * cron.schedule('0 3 * * *', backup, { name: 'backup', distributed: true });
 * ```
 */
export function runCoordinator({ locks }: Pick<Cluster, 'locks'>): RunCoordinator {
  // This request is never sent. If this user may hold no locks, it ends the program now, instead of failing when the first task is due.
  locks.acquire('node-cron', { signal: AbortSignal.abort() }).catch((error) => {
    if (isError(error, 'ApiUnreachable')) throw error;
  });
  return {
    async shouldRun(key, ttlMs) {
      const [, name = key, time = ''] = KEY.exec(key) ?? [];
      if (RANDOM_NAME.test(name)) throw new TypeError('a distributed task needs the same name on all hosts: { name, distributed: true }');
      const lock = await locks.acquire(name, { tick: new Date(time), signal: AbortSignal.timeout(ttlMs) });
      // The lock is not kept, so that a long run does not delay the next one on another host.
      void lock?.release();
      return lock !== null;
    },
  };
}
