// Node's real timers, for leases, which expire in real time even in a user's tests. Tests may fake
// the globals before we are loaded, and `node:timers` afterward, so we copy the latter at once.

import timers from 'node:timers';

export const { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } = timers;
