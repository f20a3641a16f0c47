// GET /v1/overview: what runs where in the cluster.

import { expect, test } from 'vitest';
import type { PeerReads } from '../../../src/agent/index.ts';
import type { HostProblemJson } from '../../../src/api-types.ts';
import type { OverviewJson } from '../../../src/monitor/monitor-types.ts';
import type { MemberView } from '../../../src/quorum/index.ts';
import { entryAbout } from '../../support/data/cluster-states.ts';
import { serviceJson } from '../../support/data/services.ts';
import { serve } from '../../support/fakes/api-server.ts';
import { fakeAgent } from '../../support/fakes/fake-agent.ts';
import {
  heldLease,
  holderView,
  leasedView,
  lockView,
  memberView,
} from '../../support/fakes/fake-view.ts';

test('the overview merges the services of all hosts with the locks', async () => {
  const servicesOf = ({ name }: MemberView) =>
    name === 'n2' ? [serviceJson({ name: 'web', state: 'running', forMs: 7000 })] : null;
  const agent = fakeAgent({
    members: [
      memberView('n1'),
      memberView('n2'),
      memberView('n3'),
      memberView('n4', { state: 'failed' }),
    ],
    view: {
      ...leasedView(heldLease()),
      locks: () => [
        lockView('leader', { holders: [holderView('n1')] }),
        lockView('web', { holders: [holderView('n2')] }),
        lockView('billing', { holders: [holderView('n3')], waiting: ['n1'] }),
        lockView('backup', { begunS: 1 }),
      ],
      entries: (namespace) =>
        namespace === 'period' ? [entryAbout('period', 'backup', { value: '1', sinceS: 1 })] : [],
    },
    handle: { reports: { ...fakeAgent().reports, servicesOf } },
  });

  agent.services.report([
    serviceJson({ name: 'web', state: 'waiting' }),
    serviceJson({ name: 'mail', state: 'backing-off', reason: 'no disk' }),
  ]);
  const { requestJson: read } = await serve(agent);
  const { work } = await read('GET /v1/overview');
  expect(work).toMatchObject([
    { name: 'backup', isService: false, state: 'done', hosts: [] },
    { name: 'billing', isService: false, state: 'running', hosts: ['n3'], next: ['n1'] },
    { name: 'mail', isService: true, state: 'failing', hosts: [], note: 'failing: no disk' },
    { name: 'web', isService: true, state: 'running', hosts: ['n2'], forMs: 7000, next: ['n1'] },
  ]);
});

test('the overview groups problems, and survives a malformed answer from another host', async () => {
  const answers = ['{"locks":[null,{"name":7}]}'];
  const askPeer: PeerReads['read'] = async () => ({
    kind: 'answer',
    answer: { status: 200, contentType: 'application/json', body: answers.pop()! },
  });
  const missing = (subject: string, minutes: number) => {
    const message = `${subject} has been down for ${minutes} minutes`;
    return { code: 'host-missing', host: null, subject, message, hint: `quorate leave ${subject}` };
  };
  const full = (host: string) => ({
    code: 'disk-full',
    host,
    message: 'the disk is full',
    hint: 'df -h',
  });

  const problems = [full('n1'), full('n2'), missing('n8', 7), missing('n9', 12)];
  const handle = { peers: { read: askPeer, setHandler: () => {} }, problems: () => problems };
  const members = [memberView('n1'), memberView('n2'), memberView('n3')];
  const { requestJson: read } = await serve(
    fakeAgent({ members, view: leasedView(heldLease()), handle }),
  );
  expect(await read('GET /v1/overview')).toMatchObject({
    tone: 'warning',
    title: 'There are 3 problems',
    problems: [
      { message: 'n8 has been down for 7 minutes', hint: 'quorate leave n8' },
      { message: 'n9 has been down for 12 minutes', hint: 'quorate leave n9' },
      { message: 'n1 and n2: the disk is full', hint: 'df -h' },
    ],
    work: [],
  });
});

test.each([
  ['suspect', 'n2 is suspect'],
  ['fenced', 'n2 is fenced'],
] as const)('the overview is not green while a host is %s', async (state, title) => {
  const members = [memberView('n1'), memberView('n2', { state }), memberView('n3')];
  const { requestJson: read } = await serve(fakeAgent({ members, view: leasedView(heldLease()) }));
  expect(await read('GET /v1/overview')).toMatchObject({ tone: 'warning', title });
});

test('with thousands of hosts, the overview counts all, but lists this one and those in trouble', async () => {
  const crowd = Array.from({ length: 3000 }, (_, i) =>
    memberView(`g${i}`, { isGossipOnly: true, isVoter: false }),
  );
  const members = [
    ...crowd,
    memberView('lost', { isGossipOnly: true, isVoter: false, state: 'suspect' }),
    memberView('n1'),
  ];
  const { client } = await serve(fakeAgent({ members, view: leasedView(heldLease()) }));
  const { hosts, status }: OverviewJson = JSON.parse(
    (await client.request('GET', '/v1/overview')).body,
  );

  expect(hosts).toHaveLength(1000);
  expect(hosts.slice(-2)).toMatchObject([{ name: 'lost', role: 'gossip' }, { name: 'n1' }]);
  expect(status.memberCounts).toMatchObject({ alive: 3001, suspect: 1 });
});

test('services that failed on different hosts are not merged into one problem', async () => {
  const problems = Object.entries({ mail: 'n1', web: 'n2' }).map(([subject, host]) => ({
    code: 'service-failing',
    host: null,
    subject,
    message: `${subject} failed on ${host}`,
    hint: '',
  }));
  const handle = { problems: () => problems };
  const { requestJson } = await serve(fakeAgent({ view: leasedView(heldLease()), handle }));
  expect(await requestJson('GET /v1/overview')).toMatchObject({
    problems: [{ message: 'mail failed on n1' }, { message: 'web failed on n2' }],
  });
});

async function problemLines(problems: readonly Omit<HostProblemJson, 'hint'>[]): Promise<string[]> {
  const handle = { problems: () => problems.map((problem) => ({ ...problem, hint: '' })) };
  const { client } = await serve(fakeAgent({ view: leasedView(heldLease()), handle }));
  const overview: OverviewJson = JSON.parse((await client.request('GET', '/v1/overview')).body);
  return overview.problems.map(({ message }) => message);
}

test("a merged problem doesn't attribute one host's details to another", async () => {
  const lines = await problemLines([
    { code: 'clock-wrong', host: 'n1', message: 'the clock is 5 s ahead' },
    { code: 'clock-wrong', host: 'n2', message: 'the clock is 90 s ahead' },
    { code: 'clock-wrong', host: 'n3', message: 'the clock is 7 s behind' },
  ]);
  expect(lines).toEqual(['n1: the clock is 5 s ahead; similar problems on n2 and n3']);
});

test('fifty failing services share one line, wherever they failed', async () => {
  const problems = Array.from({ length: 50 }, (_, i) => ({
    code: 'service-failing',
    host: null,
    subject: `s${i}`,
    message: `s${i} failed on n${i}`,
  }));
  expect(await problemLines(problems)).toEqual(['s0 failed on n0; similar problems with s1 … s49']);
});

test('with one voter among three live hosts, the headline is about the voter', async () => {
  const agent = fakeAgent({
    members: [memberView('n1'), memberView('n2', { isVoter: true }), memberView('n3')],
    view: {
      ...leasedView(heldLease()),
      quorum: () => ({ voters: 1, needed: 1, acking: 1, canLose: 0, isVoter: false }),
    },
    handle: { problems: () => [] },
  });
  const { requestJson: read } = await serve(agent);
  expect(await read('GET /v1/overview')).toMatchObject({
    tone: 'healthy',
    title: 'The cluster has only one voter',
  });
});
