// The report of the supervisor of a host about its services.

import { expect, test } from 'vitest';
import { mergeServices } from '../../src/agent/cluster-services.ts';
import { serviceProblems, supervisorProblems } from '../../src/agent/problems/service-problems.ts';
import { SERVICE_LIMITS, type ServiceJson } from '../../src/contract.ts';
import { at } from '../../src/core/index.ts';
import { serve } from '../support/api-server.ts';
import { fakeAgent } from '../support/fake-agent.ts';
import { serviceJson } from '../support/services.ts';

const failing: Partial<ServiceJson> = {
  name: 'mail',
  state: 'pausing',
  reason: 'it exited with code 127',
  failures: 9,
  lastFailure: { time: '2026-10-01T00:00:00.000Z', reason: 'exited with code 127', output: ['no such user: mail'] },
  retryInMs: 40_000,
};

/** The clock stands still, so durations are shown as they were reported. */
const served = () => serve(fakeAgent({ handle: { nowMs: () => at(0) } }));

test('everybody can read the services of a host, but only admins read their output', async () => {
  const { ask } = await served();
  const [web, mail] = [serviceJson(), serviceJson(failing)];
  expect(await ask('PUT /v1/services', { services: [web, mail] })).toEqual({ status: 200, done: true });
  const { services } = await ask('GET /v1/services');
  expect(services).toEqual([web, { ...mail, lastFailure: { ...mail.lastFailure, output: [] } }]);
  expect(await ask('GET /v1/services/mail')).toEqual({ status: 200, ...mail });
  expect(await ask('GET /v1/services/wiki')).toMatchObject({ status: 404, detail: 'n1 has no service "wiki"' });
});

test('a report counts for 30 seconds, and its durations continue', async () => {
  let nowMs = 5_000;
  const { agent, ask } = await serve(fakeAgent({ handle: { nowMs: () => at(nowMs) } }));
  await ask('PUT /v1/services', { services: [serviceJson({ ...failing, forMs: 1_000 })] });
  nowMs += 30_000;
  expect((await ask('GET /v1/services')).services).toMatchObject([{ forMs: 31_000, retryInMs: 10_000 }]);
  nowMs += 1;
  expect(await ask('GET /v1/services')).toEqual({ status: 200, services: [], isSilent: true });
  expect(supervisorProblems(agent.services, '')).toMatchObject([{ code: 'services-unsupervised' }]);
  await ask('PUT /v1/services', { services: [] });
  expect(supervisorProblems(agent.services, '')).toEqual([]);
});

test('services that cannot run here, or continue with an earlier file, are problems of this host', () => {
  const unguarded = { state: 'invalid', reason: 'its guard does not run' } as const;
  const reports = [
    { name: 'mail', ...unguarded },
    { name: 'wiki', ...unguarded },
    { warning: "its new file has an error: no 'chek'" },
    { name: 'www' },
  ];
  expect(
    serviceProblems({ hosts: [{ host: 'n1', isDrained: false, services: reports.map(serviceJson) }], services: [] }, true),
  ).toMatchObject([
    { code: 'service-invalid', subject: 'mail', message: 'the service mail (also wiki) cannot run here: its guard does not run' },
    { code: 'service-invalid', subject: 'web', message: "the service web runs, but its new file has an error: no 'chek'" },
  ]);
});

test('a file whose name cannot be a lock is reported as invalid, beside the services that run', async () => {
  const { ask } = await served();
  const report = [serviceJson(), serviceJson({ name: 'my shop', state: 'invalid', reason: "'my shop' cannot be a name" })];
  expect((await ask('PUT /v1/services', { services: report })).status).toBe(200);
  expect((await ask('GET /v1/services')).services).toEqual(report);
});

test('a host where a service has just failed three times is not one that can run it', () => {
  const failed = (minutes: number) => ({ time: new Date(Date.now() - 60_000 * minutes).toISOString(), reason: 'exit code 1', output: [] });
  const services = {
    h1: serviceJson(),
    h2: serviceJson({ state: 'waiting', failures: 3, lastFailure: failed(1) }),
    h3: serviceJson({ state: 'waiting', failures: 3, lastFailure: failed(60) }),
    h4: serviceJson({ state: 'waiting', failures: 1, lastFailure: failed(1) }),
  };
  const reports = Object.entries(services).map(([host, one]) => ({ host, isDrained: false, services: [one] }));
  expect(mergeServices(reports, [])[0]?.canRunOn).toEqual(['h3', 'h4']);
});

test('a service that has failed on two hosts is starting until it has run for ten seconds on the next one', () => {
  const failed = { failures: 1, lastFailure: { time: new Date().toISOString(), reason: 'its check failed', output: [] } };
  const reportOf = (host: string, change: Partial<ServiceJson>) => ({
    host,

    isDrained: false,
    services: [serviceJson(change)],
  });
  const stateWith = (forMs: number, onN2: Partial<ServiceJson>): string | undefined =>
    mergeServices(
      [reportOf('n1', { state: 'waiting', ...failed }), reportOf('n2', { state: 'waiting', ...onN2 }), reportOf('n3', { forMs })],
      [],
    )[0]?.state;
  expect(stateWith(5_000, failed)).toBe('starting');
  // It has failed on one host, and the next one runs it.
  expect(stateWith(5_000, {})).toBe('running');
  expect(stateWith(10_000, failed)).toBe('running');
});

test('a failure is a problem until the service has run for ten seconds on the next host', () => {
  const lastFailure = { time: new Date().toISOString(), reason: 'its check failed', output: [] };
  const problemsAfter = (forMs: number): string[] => {
    const reports = [serviceJson({ state: 'waiting', lastFailure }), serviceJson({ forMs })].map((one, i) => {
      return { host: `n${i + 1}`, isDrained: false, services: [one] };
    });
    return serviceProblems({ hosts: reports, services: mergeServices(reports, []) }, true).map(({ message }) => message);
  };
  expect(problemsAfter(9_000)).toEqual(['web failed on n1: its check failed']);
  expect(problemsAfter(10_000)).toEqual([]);
});

// The status said that all is well, while no client got an answer.
test.each([
  [{ state: 'starting', forMs: 14_000 }, []],
  [{ state: 'starting', forMs: 20_000 }, ['web has been starting on n1 for 20.0s']],
  [{ state: 'stopping', forMs: 20_000, reason: 'it waits for a disk' }, ['web has been stopping on n1 for 20.0s: it waits for a disk']],
] as const)('a start or a stop is a problem if it takes long: %j', (change, messages) => {
  const reports = [serviceJson(change), serviceJson({ state: 'waiting' })].map((one, i) => {
    return { host: `n${i + 1}`, isDrained: false, services: [one] };
  });
  expect(serviceProblems({ hosts: reports, services: mergeServices(reports, []) }, true).map(({ message }) => message)).toEqual(messages);
});

test('if the only host with the latest data of a service is drained, the reason says how to let it run again', () => {
  const reports = ['n1', 'n2'].map((host) => {
    return { host, isDrained: host === 'n1', services: [serviceJson({ state: 'waiting' })] };
  });
  const lock = { name: serviceJson().name, slots: 1, holders: [], lastPeriod: null, stopped: null, waiting: [] };
  const [merged] = mergeServices(reports, [{ ...lock, data: { hosts: ['n1'], by: '' } }]);
  expect(merged).toMatchObject({
    state: 'failing',
    canRunOn: [],
    reason: 'only n1 has its latest data. To let it run there: quorate undrain n1',
  });
});

test('a report can contain 256 failing services with long output, which is cut', async () => {
  const { ask } = await served();
  const output = Array.from({ length: 40 }, (_, i) => `${i} ${'x'.repeat(400)}`);
  const lastFailure = { time: '2026-10-01T00:00:00.000Z', reason: 'x', output: output.slice(0, 21) };
  const many = Array.from({ length: SERVICE_LIMITS.count }, (_, i) => serviceJson({ name: `s${i}`, lastFailure }));
  expect((await ask('PUT /v1/services', { services: many })).status).toBe(200);
  const shown: Partial<ServiceJson> = await ask('GET /v1/services/s255');
  expect(shown.lastFailure?.output).toHaveLength(SERVICE_LIMITS.outputLines);
  expect(shown.lastFailure?.output[0]).toMatch(/^1 x{297}…$/);
  expect(await ask('PUT /v1/services', { services: [...many, serviceJson()] })).toMatchObject({ status: 400, code: 'invalid-body' });
});

test.each([
  ['no list', {}],
  ['a name that cannot be a lock', { services: [serviceJson({ name: 'a b' })] }],
  ['an unknown state', { services: [{ ...serviceJson(), state: 'asleep' }] }],
  ['a negative duration', { services: [serviceJson({ forMs: -1 })] }],
  ['a missing field', { services: [{ ...serviceJson(), prefer: undefined }] }],
  ['a failure without a reason', { services: [{ ...serviceJson(), lastFailure: { output: [] } }] }],
  ['null instead of a service', { services: [null] }],
])('a report with %s is rejected, and the last one stays', async (_, report) => {
  const { ask } = await served();
  await ask('PUT /v1/services', { services: [serviceJson()] });
  expect(await ask('PUT /v1/services', report)).toMatchObject({ status: 400, code: 'invalid-body' });
  expect((await ask('GET /v1/services')).services).toEqual([serviceJson()]);
});

test('a host that cannot be reached for copies of the data is reported with the unit to look at', () => {
  const copies = [{ host: 'n2', ageMs: null, problem: 'port 7949: connection refused (ECONNREFUSED)' }];
  const data = { path: '/srv/a', place: 'live', copiedAt: null, frozenMs: 0, copies, uncopied: [], kept: [], problem: '' } as const;
  const none = { ...data, place: 'none', copies: [] } as const;
  const reports = [
    { host: 'n1', isDrained: false, services: [serviceJson({ data })] },
    { host: 'n2', isDrained: false, services: [serviceJson({ state: 'waiting', data: none })] },
  ];
  const holder = { member: 'n1', slot: 0, token: 1, ageMs: 0, sinceMs: 0, isSelf: true, mayOverrun: false };
  const lock = { name: serviceJson().name, slots: 1, holders: [holder], lastPeriod: null, stopped: null, waiting: [] };
  const [merged] = mergeServices(reports, [{ ...lock, data: { hosts: ['n1'], by: '' } }]);
  const [problem] = serviceProblems({ hosts: reports, services: [merged!] }, true);
  expect(problem?.hint).toContain('type on n2: systemctl status quorate-data');
});

test('status names the directories with kept writes', () => {
  const kept = ['/kept/6', '/kept/7', '/kept/8', '/kept/9'];
  const data = { path: '/srv/a', place: 'copy', copiedAt: null, frozenMs: 0, copies: [], uncopied: [], kept, problem: '' } as const;
  const reports = [{ host: 'n2', isDrained: false, services: [serviceJson({ state: 'waiting', data })] }];
  const problems = serviceProblems({ hosts: reports, services: mergeServices(reports, []) }, true);
  expect(problems.find(({ code }) => code === 'service-data')?.message).toContain('in /kept/6, /kept/7, /kept/8 and 1 more');
});

// A host with a full disk could take over for five more minutes, and all seemed well.
test('copies that fail are reported while their host can still take over', () => {
  const messagesAt = (ageMs: number): string[] => {
    const copies = [{ host: 'n2', ageMs, problem: 'its disk for data is full' }];
    const data = { path: '/srv/a', place: 'live', copiedAt: null, frozenMs: 0, copies, uncopied: [], kept: [], problem: '' } as const;
    const reports = [
      { host: 'n1', isDrained: false, services: [serviceJson({ data })] },
      { host: 'n2', isDrained: false, services: [serviceJson({ state: 'waiting', data: { ...data, place: 'copy', copies: [] } })] },
    ];
    const holder = { member: 'n1', slot: 0, token: 1, ageMs: 0, sinceMs: 0, isSelf: true, mayOverrun: false };
    const lock = { name: serviceJson().name, slots: 1, holders: [holder], lastPeriod: null, stopped: null, waiting: [] };
    const services = mergeServices(reports, [{ ...lock, data: { hosts: ['n1', 'n2'], by: '' } }]);
    return serviceProblems({ hosts: reports, services }, true).map(({ message }) => message);
  };
  expect(messagesAt(3000)).toEqual([]);
  expect(messagesAt(30_000)).toEqual([expect.stringContaining('copies to n2 fail, so it would take over with old data: its disk')]);
});
