// Node's real timers. A lease expires in real time, even in the tests of a program that uses our
// library. Those tests may have faked the global timers before we are loaded, so we use
// `node:timers`. They may fake that module later, so we copy its functions right away.

import timers from 'node:timers';

export const { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } = timers;
