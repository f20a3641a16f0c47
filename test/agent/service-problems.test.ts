// What an agent concludes from the reports of all hosts about their services: the state of each service, and its problems.

import { describe, expect, test } from 'vitest';
import { clusterServices, mergeServices } from '../../src/agent/cluster-services.ts';
import { serviceProblems } from '../../src/agent/problems/service-problems.ts';
import type { ServiceJson } from '../../src/contract.ts';
import type { LockView, NodeView } from '../../src/core/index.ts';
import { fakeAgent, heldLease, leasedView, lockView, memberView } from '../support/fake-agent.ts';
import { serviceJson } from '../support/services.ts';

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

describe('problems with service files', () => {
  const stop = { value: 'removed', by: 'anna on h1', sinceS: 0 };
  test.each<[string, Partial<ServiceJson>, readonly LockView[], readonly [string, string]]>([
    [
      'a file on one host, while another one does not answer, and may have it, too',
      {},
      [],
      ['web: no other host that answers has its file, so none can take over', 'start n2, or copy the file: scp '],
    ],
    [
      'a changed file that needs a new start',
      { reason: 'its new file takes effect at the next start' },
      [],
      ['web: its new file takes effect at the next start (n1)', 'restart it there, or move it: quorate move web HOST'],
    ],
    [
      'a file of a removed service',
      { state: 'waiting' },
      [lockView('web', { stop })],
      ['web was removed by anna on h1, but its file is still on n1', 'on n1: quorate services remove web'],
    ],
  ])('%s', (_, service, locks, [message, hint]) => {
    const view = { ...leasedView(heldLease()), locks: () => locks } as unknown as Partial<NodeView>;
    const agent = fakeAgent({ members: [memberView('n1'), memberView('n2')], view });
    agent.services.report([serviceJson(service)]);
    expect(serviceProblems(clusterServices(agent, agent.nowMs(), agent.bootMs()), true)).toContainEqual(
      expect.objectContaining({ message, hint: expect.stringContaining(hint) }),
    );
  });

  test('a database on one host needs more than a copy of its file', () => {
    const hosts = [
      { host: 'n1', isDrained: false, services: [serviceJson({ unit: 'patroni.service', isStandby: true })] },
      { host: 'n2', isDrained: false, services: [] },
    ];
    expect(serviceProblems({ hosts, services: mergeServices(hosts, []) }, true)).toMatchObject([
      { hint: expect.stringContaining('patroni-quorate join') },
    ]);
  });
});
