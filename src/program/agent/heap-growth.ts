// Keeps a busy agent from growing by a hundred megabytes of garbage.

import { setFlagsFromString } from 'node:v8';

/**
 * Makes V8 collect garbage rather than enlarge the heap. On a machine with plenty of memory, V8
 * otherwise lets the young generation reach 50 MB, and the old generation four times the size of
 * its live objects. A flood of requests then costs up to 200 MB, most of it garbage.
 *
 * We keep the young generation from growing, and let the old one reach 1.5 times the size of its
 * live objects. With a factor of 2, the worst flood cost almost 150 MB.
 *
 * We set these flags at run time, because we don't control how Node is started from an npm package.
 */
export function limitHeapGrowth(): void {
  setFlagsFromString('--semi-space-growth-factor=1');
  setFlagsFromString('--heap-growing-percent=50');
}
