// Tries to lock each state directory that the parent process sends us, after releasing the previous
// one. Replies with `won`, or with the error's code.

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
