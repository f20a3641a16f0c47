// Keeps a busy agent from growing by a hundred megabytes of garbage.

import { setFlagsFromString } from 'node:v8';

/**
 * Makes V8 collect garbage rather than enlarge the heap. On a host with plenty of memory, V8 lets
 * the heap's young generation reach 50 MB, and the old generation 4 times the size of its live
 * objects. A flood of requests then costs up to 200 MB.
 *
 * We keep the young generation from growing, and limit the old generation to 1.5 times its live
 * objects. With a factor of 2, the worst flood cost almost 150 MB.
 *
 * We set these flags at run time, because an npm package doesn't control how Node is started.
 */
export function limitHeapGrowth(): void {
  setFlagsFromString('--semi-space-growth-factor=1');
  setFlagsFromString('--heap-growing-percent=50');
}
