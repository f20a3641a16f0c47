// The timers as they were when the library was loaded. A user's tests may have faked the globals
// before that, and may fake `node:timers` afterward. A lease runs out in real time either way.

import timers from 'node:timers';

export const { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } = timers;
