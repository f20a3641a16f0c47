// Keeps a busy agent from growing by a hundred megabytes of garbage.

import { setFlagsFromString } from 'node:v8';

/**
 * Makes V8 collect garbage rather than enlarge the heap. With plenty of memory, V8 lets the young
 * generation reach 50 MB, and the old one 4 times the size of its live objects. A flood of requests
 * then costs up to 200 MB.
 *
 * We keep the young generation from growing, and lower the old one's factor to 1.5. With a factor
 * of 2, the worst flood cost almost 150 MB.
 *
 * We set these flags at run time, because an npm package doesn't control how Node is started.
 */
export function limitHeapGrowth(): void {
  setFlagsFromString('--semi-space-growth-factor=1');
  setFlagsFromString('--heap-growing-percent=50');
}
