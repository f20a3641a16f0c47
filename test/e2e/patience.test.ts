// `quorate patience` with real agents: what it prints, and what `quorate status` says while a host is cut off.

import { expect, test } from 'vitest';
import { newLab } from '../support/lab.ts';

test('status says when a silent host is replaced, and until when a host without a majority continues', async () => {
  const lab = newLab();
  const [n1, n2, n3] = await lab.cluster(3);
  await lab.waitFor('all three vote', async () => (await n1.status()).quorum?.canLose === 1);
  const typed = (on: typeof n1, ...words: string[]) => lab.run([...words, '--socket', on.socketPath]);
  expect((await typed(n1, 'patience')).stdout).toMatch(/^Patience 0s\. Without a majority, services stop after \ds\./);
  expect(await typed(n1, 'patience', '2h')).toMatchObject({ code: 64, stderr: expect.stringContaining('at most 1h') });
  expect((await typed(n1, 'patience', '30m', '--for', '1h')).stdout).toMatch(
    /^Patience 30m for another (1h|59m \d+s) \(until [\d:]{8}\), then 0s\. .* they start elsewhere after 30m \d\ds\.\n$/,
  );

  await n3!.kill();
  await lab.waitFor('n1 misses n3', async () => (await n1.status()).patience?.silent[0]?.host === 'n3');
  expect((await typed(n1, 'status')).stdout).toMatch(/n3 may still run its services, because of the patience: they can start again at/);
  await n2!.kill();
  await lab.waitFor('n1 has no majority', async () => Boolean((await n1.status()).patience?.servicesStopAt));
  expect((await typed(n1, 'status')).stdout).toMatch(/^n1 has no majority\n.*Its services continue until [\d:]{8}/);
  expect((await n1.status()).standing).toBe('quorate');
});
