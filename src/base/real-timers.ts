// Timers that tests can't fake. A lease must expire in real time, even in the tests of a program
// that uses our library. Such a test may already have replaced the global timers, so we import
// `node:timers`. It may also patch that module later, so we copy the functions as soon as we load.

import timers from 'node:timers';

export const { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } = timers;

/** Waits for `promise`, but no longer than `ms`. */
export async function waitAtMost(ms: number, promise: Promise<unknown>): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise((resolve) => {
    timer = setTimeout(resolve, ms);
  });
  await Promise.race([promise, timeout]);
  clearTimeout(timer);
}
