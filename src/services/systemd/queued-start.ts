// Limits how long a unit's start may wait for other units.
//
// Suppose nginx is ordered after a mount that hangs on host A. `TimeoutStartSec=` doesn't count the
// time that nginx waits in systemd's job queue, so A would keep the lock forever, although B or C
// could run the service. We therefore apply the unit's `TimeoutStartSec=` to that wait ourselves.

import { setTimeout as sleep } from 'node:timers/promises';
import { outputOf, propertiesOf } from './systemctl.ts';

const POLL_INTERVAL_MS = 1000;
const MS_PER_TIME_UNIT: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1000,
  min: 60_000,
  h: 3_600_000,
};

/** Resolves with a reason once the start has waited for too long. Rejects if `signal` aborts. */
export async function untilQueuedTooLong(unit: string, signal: AbortSignal): Promise<string> {
  const queuedAtMs = performance.now();
  while (true) {
    await sleep(POLL_INTERVAL_MS, undefined, { signal });
    const timeout = (await propertiesOf([unit], ['TimeoutStartUSec']))?.[0]?.TimeoutStartUSec ?? '';
    if (performance.now() - queuedAtMs < timeSpanMs(timeout)) continue;

    const jobs = await listJobs();
    signal.throwIfAborted();
    if (!jobs.some((job) => job.unit === unit && job.isWaiting)) continue;
    const running = jobs.filter((job) => !job.isWaiting).map((job) => job.unit);
    return `its start timed out after ${timeout}, while systemd was waiting for ${running.join(', ') || 'another unit'}`;
  }
}

/**
 * Parses a systemd time span such as `1min 30s`. Returns infinity for `infinity`, for a day or
 * more, and for anything else that it can't parse.
 */
export function timeSpanMs(text: string): number {
  return text.split(' ').reduce((sumMs, part) => {
    const [, count = 1, unit = ''] = /^([\d.]+)(\D+)$/.exec(part) ?? [];
    return sumMs + Number(count) * (MS_PER_TIME_UNIT[unit] ?? Number.POSITIVE_INFINITY);
  }, 0);
}

async function listJobs(): Promise<{ readonly unit: string; readonly isWaiting: boolean }[]> {
  const text = await outputOf('systemctl', ['list-jobs', '--full', '--no-legend']);
  return [...(text ?? '').matchAll(/^ *\d+ +(\S+) +\S+ +(\S+)/gm)].map(([, unit, state]) => ({
    unit: unit!,
    isWaiting: state === 'waiting',
  }));
}
