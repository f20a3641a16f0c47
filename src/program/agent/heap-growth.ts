// Keeps a busy agent from growing by a hundred megabytes of garbage.

import { setFlagsFromString } from 'node:v8';

/**
 * Makes V8 collect garbage rather than enlarge the heap. On a machine with plenty of memory, it
 * otherwise lets the young generation reach 50 MB, and the old one four times the size of its live
 * objects. A flood of requests then costs up to 200 MB, most of it garbage.
 *
 * We let the old generation grow by half of its live objects. When we let it double, the worst
 * flood cost almost 150 MB.
 *
 * We set these flags at run time, because we don't control how Node is started from an npm package.
 */
export function limitHeapGrowth(): void {
  setFlagsFromString('--semi-space-growth-factor=1');
  setFlagsFromString('--heap-growing-percent=50');
}
