// The judge is only as good as the times it is given. It once reported two holders because it had
// itself kept the event loop from noticing that the first one was dead.
//
// @module-tag slow

import type { ChildProcess } from 'node:child_process';
import { expect, onTestFinished, test } from 'vitest';
import { WorkerWatch } from '../support/agents/worker-watch.ts';
import { startProgram, waitForExit } from '../support/programs/child.ts';
import { sharedNowMs } from '../support/programs/shared-clock.ts';
import { temporaryDir } from '../support/temporary.ts';

const PATIENCE = { timeout: 30_000 };
/** Long enough for another thread to get a turn on a busy machine. */
const BLOCKED_MS = 2000;

async function watchedWorker(): Promise<{ watch: WorkerWatch; worker: ChildProcess }> {
  const watch = await WorkerWatch.open(temporaryDir());
  onTestFinished(() => watch.close());
  const [program, ...args] = watch.command('n1', false);
  const worker = startProgram(program!, args);
  await expect.poll(() => watch.findRunning('n1'), PATIENCE).toBeDefined();
  return { watch, worker };
}

test('a worker that dies while the test is busy has its end recorded at once', {
  tags: 'perl',
}, async () => {
  const { watch, worker } = await watchedWorker();
  const killedAtMs = sharedNowMs();
  worker.kill('SIGKILL');
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, BLOCKED_MS);
  const unblockedAtMs = sharedNowMs();

  await expect.poll(() => watch.findRunning('n1'), PATIENCE).toBeUndefined();
  const { endedAtMs } = watch.lifetimes[0]!;
  expect(endedAtMs).toBeGreaterThan(killedAtMs);
  expect(endedAtMs).toBeLessThan(unblockedAtMs);
});

test('workers exit when the watch is closed', { tags: 'perl' }, async () => {
  const { watch, worker } = await watchedWorker();
  await watch.close();
  expect(await waitForExit(worker)).toBe(0);
});
