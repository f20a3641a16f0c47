// Timers that tests can't fake. A lease must expire in real time, even in the tests of a program
// that uses our library. We import `node:timers` because the global timers may already be fake. We
// copy its functions at once because the module may be faked later.

import timers from 'node:timers';

export const { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } = timers;
