// Programs whose processes the agent can't see.
// @module-tag slow
// @module-tag user-namespaces

import { expect, test } from 'vitest';
import { startedAgent } from '../../support/agents/in-process.ts';
import { startLibraryProgram } from '../../support/agents/library-program.ts';
import { until } from '../../support/until.ts';

test('a job that dies with its container is reported', async () => {
  const { socketPath, cluster, api } = await startedAgent();
  const { child, waitForOutput } = await startLibraryProgram(
    socketPath,
    `cluster.schedule('backup', 3000, () => { say('runs'); return pause(1e9); });`,
    { node: ['unshare', '-rpf', '--mount-proc', '--kill-child', process.execPath] },
  );
  await waitForOutput('runs');
  child.kill('SIGKILL');

  const errors: string[] = [];
  cluster.schedule('backup', '0 0 1 1 *', () => {}, {
    onError: ({ message }) => errors.push(message),
  });
  await until(() => errors.join().includes('was interrupted'), 'the next program is told', 30_000);
  const { body } = await api.request('GET', '/v1/events?type=job-failed&follow=false');
  expect(JSON.parse(body)).toMatchObject({ lock: 'backup' });
});

test('a blocked holder keeps its lock without /proc', async () => {
  const { socketPath, cluster } = await startedAgent();
  const hideProc = 'mount -t tmpfs none /proc && exec "$0" "$@"';
  const { child, waitForOutput } = await startLibraryProgram(
    socketPath,
    `await locks.request('billing', () => { say('held'); sleep(1e9); });`,
    { node: ['unshare', '-rm', 'sh', '-c', hideProc, process.execPath] },
  );
  await waitForOutput('held');

  let isTakenOver = false;
  const takeover = cluster.locks.hold('billing', () => {
    isTakenOver = true;
  });
  // This problem only appears long after the holder's lease would have run out.
  const isReported = async (): Promise<boolean> =>
    (await cluster.status()).problems.some(({ code }) => code === 'holder-unresponsive');
  await until(async () => isTakenOver || (await isReported()), 'the agent reacts', 30_000);
  expect(isTakenOver).toBe(false);

  child.kill('SIGKILL');
  await takeover;
});
