// Keeps a busy agent from growing by a hundred megabytes of garbage.

import { setFlagsFromString } from 'node:v8';

/**
 * Makes V8 collect garbage rather than enlarge the heap. On a machine with plenty of memory, it
 * otherwise lets the young generation reach 50 MB, and the old one four times the size of its live
 * objects. A flood of requests then costs up to 180 MB, although only 15 MB of that is in use.
 *
 * We let the old generation reach twice the size of its live objects. With three times that size,
 * the worst flood still cost over 150 MB.
 *
 * We set these flags at run time, because we don't control how Node is started from an npm package.
 */
export function limitHeapGrowth(): void {
  setFlagsFromString('--semi-space-growth-factor=1');
  setFlagsFromString('--heap-growing-percent=100');
}
