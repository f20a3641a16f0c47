// Keeps a busy agent from growing by tens of megabytes of garbage.

import { setFlagsFromString } from 'node:v8';

/**
 * Makes V8 collect its young generation rather than enlarge it. On a machine with plenty of memory,
 * a flood of requests otherwise grows it to 50 MB.
 *
 * The launcher of the Debian and RPM packages does the same with an option. We also set this flag
 * at run time, because we don't control how Node is started from an npm package.
 */
export function limitHeapGrowth(): void {
  setFlagsFromString('--semi-space-growth-factor=1');
}
