// What an agent concludes from every host's report: each service's state, and its problems.

import { describe, expect, test } from 'vitest';
import type { LockView } from '../../../src/quorum/index.ts';
import {
  clusterServices,
  type HostServices,
  mergeServices,
} from '../../../src/services/agent/cluster-services.ts';
import { Outages } from '../../../src/services/agent/outages.ts';
import { serviceProblems } from '../../../src/services/agent/service-problems.ts';
import type { ServiceJson } from '../../../src/services/service-types.ts';
import { serviceJson } from '../../support/data/services.ts';
import { fakeAgent } from '../../support/fakes/fake-agent.ts';
import { heldLease, leasedView, lockView, memberView } from '../../support/fakes/fake-view.ts';

const WAITING = { state: 'waiting' } as const;

/** The reports of n1, n2 and so on about the service web. */
function reportsOf(...services: readonly Partial<ServiceJson>[]): HostServices[] {
  return services.map((service, i) => ({
    host: `n${i + 1}`,
    isDrained: false,
    services: [serviceJson(service)],
  }));
}

function problemsOf(hosts: readonly HostServices[], outages = new Outages(), nowMs = 0) {
  const services = mergeServices(hosts, [], ['web']);
  return serviceProblems({ hosts, services, down: outages.observe(services, nowMs) }, true);
}

function drained(hosts: readonly HostServices[]): HostServices[] {
  return hosts.map((host) => ({ ...host, isDrained: true }));
}

function failed(failures: number, minutesAgo = 0): Partial<ServiceJson> {
  const time = new Date(Date.now() - 60_000 * minutesAgo).toISOString();
  return {
    ...WAITING,
    failures,
    lastFailure: { failedAt: time, reason: 'its check failed', output: [] },
  };
}

test('a host where a service has just failed three times is not a candidate to run it', () => {
  expect(mergeServices(reportsOf({}, failed(3, 1), failed(3, 60), failed(1, 1)), [])).toMatchObject(
    [{ canRunOn: ['n3', 'n4'] }],
  );
});

test('a host that is not a candidate is explained by a problem, so the status is not all well', () => {
  expect(problemsOf(reportsOf({}, failed(3, 5), failed(3, 7), failed(1, 5)))).toMatchObject([
    {
      message:
        'web has recovered, but failed repeatedly on n2 in the last 6 minutes, and may fail there again',
      hint: expect.stringContaining('quorate move web n2'),
    },
  ]);
});

test('the hint for a failure names the host where its output can be read', () => {
  expect(problemsOf(reportsOf(WAITING, failed(1)))).toMatchObject([
    { hint: 'see its last output on n2: sudo quorate status web' },
  ]);
});

test('a service that has failed on two hosts is starting until it has run for ten seconds on the next one', () => {
  expect(mergeServices(reportsOf(failed(1), failed(1), { forMs: 5_000 }), [])).toMatchObject([
    { state: 'starting' },
  ]);
  expect(mergeServices(reportsOf(failed(1), failed(1), { forMs: 10_000 }), [])).toMatchObject([
    { state: 'running' },
  ]);
  // It has failed on one host, and the next one runs it.
  expect(mergeServices(reportsOf(failed(1), WAITING, { forMs: 5_000 }), [])).toMatchObject([
    { state: 'running' },
  ]);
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
    serviceProblems(
      {
        hosts: [{ host: 'n1', isDrained: false, services: reports.map(serviceJson) }],
        services: [],
        down: [],
      },
      true,
    ),
  ).toMatchObject([
    {
      code: 'service-invalid',
      subject: 'mail',
      message: 'the service mail cannot run here: its guard does not run',
    },
    { code: 'service-invalid', subject: 'wiki' },
    {
      code: 'service-invalid',
      subject: 'web',
      message: "the service web is running, but its new file has an error: no 'chek'",
    },
  ]);
});

test('a failure is a problem until the service has run for ten seconds on the next host', () => {
  expect(problemsOf(reportsOf(failed(0), { forMs: 9_000 }))).toMatchObject([
    { message: 'web is not running reliably: it failed on n1: its check failed' },
  ]);
  expect(problemsOf(reportsOf(failed(0), { forMs: 10_000 }))).toEqual([]);
});

// The status used to say that all was well while no client was getting an answer.
test.each([
  [{ state: 'starting', forMs: 14_000 }, []],
  [
    { state: 'starting', forMs: 20_000 },
    ['web is not running: it has been starting on n1 for 20.0s'],
  ],
  [
    { state: 'stopping', forMs: 20_000, reason: 'it waits for a disk' },
    ['web is not running: it has been stopping on n1 for 20.0s: it waits for a disk'],
  ],
] as const)('a start or a stop is a problem if it takes long: %j', (change, messages) => {
  expect(problemsOf(reportsOf(change, WAITING)).map(({ message }) => message)).toEqual(messages);
});

test.each([
  ['n1, n2 are drained', drained(reportsOf(WAITING, WAITING))],
  ['n1 cannot run it: no such unit', reportsOf({ state: 'invalid', reason: 'no such unit' })],
  ['every host with its file is down, or has no supervisor running', []],
])('a service is down without having failed if %s', (why, hosts) => {
  expect(problemsOf(hosts)[0]).toMatchObject({
    code: 'service-failing',
    host: null,
    subject: 'web',
    message: `web is not running: ${why}`,
  });
});

test.each([2, 9])('a drain is not blamed on a failure of %i minutes ago', (minutes) => {
  expect(problemsOf(drained(reportsOf(failed(3, minutes))))).toMatchObject([
    {
      message: 'web is not running: n1 is drained',
      hint: expect.stringContaining('drain --undo n1'),
    },
  ]);
});

describe('with a new state every six seconds,', () => {
  const stopping = reportsOf({ state: 'stopping', forMs: 0 }, WAITING);
  const waiting = reportsOf({ state: 'waiting', forMs: 0 }, WAITING);
  const starting = reportsOf({ state: 'starting', forMs: 0 }, WAITING);
  const running = reportsOf({ state: 'running', forMs: 0 }, WAITING);
  const problemCounts = (...steps: readonly HostServices[][]): number[] => {
    const outages = new Outages();
    return steps.map((hosts, i) => problemsOf(hosts, outages, 6000 * i).length);
  };

  test('an ordinary move is no problem', () => {
    expect(problemCounts(stopping, waiting, starting, running, stopping)).toEqual([0, 0, 0, 0, 0]);
  });

  test('a move that never ends becomes a problem', () => {
    expect(problemCounts(stopping, waiting, starting, waiting)).toEqual([0, 0, 0, 1]);
  });

  test('an outage lasts until the service runs, however its cause changes', () => {
    expect(problemCounts([], drained(waiting), waiting, starting, running)).toEqual([
      1, 1, 1, 1, 0,
    ]);
  });
});

test('a running service that fails its check is unhealthy', () => {
  const checkFailure = 'its check is failing: status 403';
  expect(problemsOf(reportsOf({ checkFailure }, WAITING))).toMatchObject([
    {
      code: 'service-unhealthy',
      host: null,
      subject: 'web',
      message: `web is running on n1, but ${checkFailure}`,
    },
  ]);
});

describe('problems with service files', () => {
  const stop = { value: 'removed', by: 'anna on h1', sinceS: 0 };
  test.each<[string, Partial<ServiceJson>, LockView[], readonly [string, string]]>([
    [
      'a file on one host, while another one does not answer, and may have it, too',
      {},
      [],
      [
        'web: no other reachable host has its file, so none can take over',
        'start n2, or run this on another host: quorate services fetch web',
      ],
    ],
    [
      'a changed file that needs a new start',
      { reason: 'its new file takes effect at the next start' },
      [],
      [
        'web: its new file takes effect at the next start (n1)',
        'move it, or restart it: quorate stop web && quorate start web',
      ],
    ],
    [
      'a file of a removed service',
      { state: 'waiting' },
      [lockView('web', { stop })],
      [
        'web was removed by anna on h1, but its file is still on n1',
        'on n1: quorate services remove web',
      ],
    ],
  ])('%s', (_, service, locks, [message, hint]) => {
    const view = { ...leasedView(heldLease()), locks: () => locks };
    const agent = fakeAgent({ members: [memberView('n1'), memberView('n2')], view });
    agent.services.report([serviceJson(service)]);
    expect(
      serviceProblems(clusterServices(agent, agent.nowMs(), agent.bootMs()), true),
    ).toContainEqual(expect.objectContaining({ message, hint: expect.stringContaining(hint) }));
  });
});
