// The supervisor's report about its host's services.

import { expect, test } from 'vitest';
import { asMonotonic } from '../../../src/quorum/index.ts';
import { serviceProblems } from '../../../src/services/agent/service-problems.ts';
import type { ServiceJson } from '../../../src/services/service-types.ts';
import { SERVICE_LIMITS } from '../../../src/services/service-types.ts';
import { serviceJson } from '../../support/data/services.ts';
import { serve } from '../../support/fakes/api-server.ts';
import { fakeAgent } from '../../support/fakes/fake-agent.ts';

const failing: Partial<ServiceJson> = {
  name: 'mail',
  state: 'backing-off',
  reason: 'it exited with code 127',
  failures: 9,
  lastFailure: {
    failedAt: '2026-10-01T00:00:00.000Z',
    reason: 'exited with code 127',
    output: ['no such user: mail'],
  },
  retryInMs: 40_000,
};

/** Serves an agent whose clock is frozen, so that durations come back as they were reported. */
const serveFrozen = () => serve(fakeAgent({ handle: { nowMs: () => asMonotonic(0) } }));

test('everybody can read the services of a host, but only admins read their output', async () => {
  const { requestJson } = await serveFrozen();
  const web = serviceJson();
  const mail = serviceJson(failing);
  expect(await requestJson('PUT /v1/services', { services: [web, mail] })).toEqual({
    status: 200,
    isDone: true,
  });

  const { services } = await requestJson('GET /v1/services');
  expect(services).toEqual([web, { ...mail, lastFailure: { ...mail.lastFailure, output: [] } }]);
  expect(await requestJson('GET /v1/services/mail')).toEqual({ status: 200, ...mail });
  expect(await requestJson('GET /v1/services/wiki')).toMatchObject({
    status: 404,
    detail: 'n1 has no service "wiki"',
  });
});

// The package may put off the agent's restart, and the supervisor can be restarted before that.
test('a newer supervisor can report a state and a field that this agent does not know', async () => {
  const { requestJson } = await serveFrozen();
  const web = { ...serviceJson(), state: 'reloading' };
  await requestJson('PUT /v1/services', { services: [{ ...web, added: 1 }] });
  expect((await requestJson('GET /v1/services')).services).toEqual([web]);
});

test('the report comes back with the state of the kernel fence', async () => {
  const { requestJson } = await serveFrozen();
  const report = { services: [], kernelFence: { isActive: false, reason: 'there is no perl' } };
  await requestJson('PUT /v1/services', report);
  expect(await requestJson('GET /v1/services')).toEqual({ status: 200, ...report });
});

test('reported durations keep running, and 15 seconds without a report is a problem', async () => {
  let nowMs = 5_000;
  const { agent, requestJson } = await serve(
    fakeAgent({ handle: { nowMs: () => asMonotonic(nowMs) } }),
  );

  await requestJson('PUT /v1/services', { services: [serviceJson({ ...failing, forMs: 1_000 })] });
  nowMs += 15_000;
  expect((await requestJson('GET /v1/services')).services).toMatchObject([
    { state: 'backing-off', forMs: 16_000, retryInMs: 25_000 },
  ]);

  nowMs += 1;
  const hosts = () => [{ host: 'n1', isDrained: false, services: agent.services.list() }];
  const problems = () => serviceProblems({ hosts: hosts(), services: [], down: [] }, true);
  expect(problems()).toMatchObject([
    { host: 'n1', message: expect.stringContaining('its supervisor is not responding') },
  ]);

  await requestJson('PUT /v1/services', { services: [] });
  expect(problems()).toEqual([]);
});

test('a file with an illegal lock name is reported as invalid, alongside the running services', async () => {
  const { requestJson } = await serveFrozen();
  const report = [
    serviceJson(),
    serviceJson({ name: 'my shop', state: 'invalid', reason: "'my shop' cannot be a name" }),
  ];
  expect((await requestJson('PUT /v1/services', { services: report })).status).toBe(200);
  expect((await requestJson('GET /v1/services')).services).toEqual(report);
});

test('a report can contain 256 failing services, whose long output is truncated', async () => {
  const { requestJson } = await serveFrozen();
  const output = Array.from({ length: 40 }, (_, i) => `${i} ${'x'.repeat(400)}`);
  const lastFailure = {
    failedAt: '2026-10-01T00:00:00.000Z',
    reason: 'x',
    output: output.slice(0, 21),
  };
  const many = Array.from({ length: SERVICE_LIMITS.count }, (_, i) =>
    serviceJson({ name: `s${i}`, lastFailure }),
  );

  expect((await requestJson('PUT /v1/services', { services: many })).status).toBe(200);
  const shown: Partial<ServiceJson> = await requestJson('GET /v1/services/s255');
  expect(shown.lastFailure?.output).toHaveLength(SERVICE_LIMITS.outputLines);
  expect(shown.lastFailure?.output[0]).toMatch(/^1 x{297}…$/);
  expect(
    await requestJson('PUT /v1/services', { services: [...many, serviceJson()] }),
  ).toMatchObject({
    status: 400,
    code: 'invalid-body',
  });
});

test.each([
  ['no list', {}],
  ['a name that cannot be a lock', { services: [serviceJson({ name: 'a b' })] }],
  ['a malformed state', { services: [{ ...serviceJson(), state: 'Up!' }] }],
  ['a negative duration', { services: [serviceJson({ forMs: -1 })] }],
  ['a missing field', { services: [{ ...serviceJson(), prefer: undefined }] }],
  ['a failure without a reason', { services: [{ ...serviceJson(), lastFailure: { output: [] } }] }],
  ['null instead of a service', { services: [null] }],
])('a report with %s is rejected, and the last one stays', async (_, report) => {
  const { requestJson } = await serveFrozen();
  await requestJson('PUT /v1/services', { services: [serviceJson()] });
  expect(await requestJson('PUT /v1/services', report)).toMatchObject({
    status: 400,
    code: 'invalid-body',
  });
  expect((await requestJson('GET /v1/services')).services).toEqual([serviceJson()]);
});
