// For each message from the parent process, releases the previous lock and tries to lock the state
// directory that the message names. Replies with `won` or the error's code.

import { acquireLock, type StateLock } from '../../../src/agent/state/directory-lock.ts';
import { OperationalError } from '../../../src/base/errors.ts';

let lock: StateLock | null = null;

process.on('message', async (dir: string) => {
  lock?.release();
  try {
    lock = await acquireLock(dir);
    process.send?.('won');
  } catch (thrown) {
    process.send?.(thrown instanceof OperationalError ? thrown.code : String(thrown));
  }
});
process.send?.('ready');
