// Keeps a busy agent from growing by a hundred megabytes of garbage.

import { setFlagsFromString } from 'node:v8';

/**
 * Makes V8 collect garbage rather than enlarge the heap. On a machine with plenty of memory, it
 * otherwise lets the young generation reach 50 MB, and the old one four times the size of its live
 * objects. A flood of requests then costs up to 180 MB, although only 15 MB of that is in use.
 *
 * We allow the old generation twice that size. With three times, the worst flood still cost 180 MB.
 *
 * We set these flags at run time, because we don't control how Node is started from an npm package.
 */
export function limitHeapGrowth(): void {
  setFlagsFromString('--semi-space-growth-factor=1');
  setFlagsFromString('--heap-growing-percent=100');
}
