// Services with real agents. The reports are those of a supervisor.

import { expect, test } from 'vitest';
import type { ClusterJson } from '../../src/contract.ts';
import { run } from '../support/cli.ts';
import { newLab } from '../support/lab.ts';
import { serviceJson } from '../support/services.ts';

test('each host shows the services of all hosts, with their output', async () => {
  const lab = newLab();
  const [first, second] = await lab.cluster(2);
  await lab.waitForView([first], { n1: 'alive', n2: 'alive' });
  const lastFailure = { time: new Date().toISOString(), reason: 'exited with code 1', output: ['no space left on device'] };
  await first.put('/v1/services', {
    services: [serviceJson({ state: 'pausing', reason: 'exited with code 1', failures: 3, lastFailure })],
  });
  const quorate = (...words: string[]) => run([...words, '--socket', first.socketPath]);
  expect((await quorate('status')).out).toContain('web failed on n1: exited with code 1');
  await second!.put('/v1/services', { services: [serviceJson()] });
  expect((await quorate('status')).out).toMatch(/^web +n2 +\S+$/m);
  expect((await quorate('status', 'web')).out).toContain('exited with code 1');

  await second!.put('/v1/services', { services: [serviceJson({ state: 'waiting' })] });
  expect((await quorate('stop', 'web')).err).toContain('web is stopped, and stays so until: quorate start');
  expect((await quorate('status', 'web')).out).toMatch(/^web was stopped by .* on n1 .* ago, so no host runs it$/m);
  const starting = quorate('start', 'web');
  await lab.waitFor('the lock can be given again', async () => !(await first.get('/v1/locks')).body.includes('on n1'));
  await second!.put('/v1/services', { services: [serviceJson()] });
  expect(await starting).toMatchObject({ code: 0, err: 'web runs on n2 now\n' });

  // The last report of a host that does not answer is not shown.
  second!.send('SIGSTOP');
  const { services } = JSON.parse((await first.get('/v1/cluster')).body) as ClusterJson;
  second!.send('SIGCONT');
  expect(services.map(({ hosts }) => Object.keys(hosts))).toEqual([['n1']]);
});
