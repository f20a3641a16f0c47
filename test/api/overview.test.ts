// GET /v1/overview: what runs where in the cluster.

import { describe, expect, test } from 'vitest';
import { mergeServices } from '../../src/agent/cluster-services.ts';
import { clusterServices, type PeerReads } from '../../src/agent/index.ts';
import { serviceProblems } from '../../src/agent/problems/service-problems.ts';
import type { ServiceJson } from '../../src/contract.ts';
import { address, at, type LockView, type MemberView, type NodeView } from '../../src/core/index.ts';
import { serve } from '../support/api-server.ts';
import { fakeAgent, heldLease, leasedView, memberView } from '../support/fake-agent.ts';
import { serviceJson } from '../support/services.ts';

function lock(name: string, holder: string | null, change: Partial<LockView> = {}): LockView {
  const place = { id: memberView('n2').id, address: address('10.0.0.2:7946'), slot: 1, token: 5, since: at(0), isSelf: false };
  const holders = holder === null ? [] : [{ ...place, name: holder }];
  return { name, slots: 1, holders, begunS: null, data: null, stop: null, waiting: [], ...change };
}

test('the overview merges the services of all hosts with the locks', async () => {
  const servicesOf = ({ name }: MemberView) => (name === 'n2' ? [serviceJson({ name: 'web', state: 'running', forMs: 7000 })] : null);
  const agent = fakeAgent({
    members: [memberView('n1'), memberView('n2'), memberView('n3'), memberView('n4', { state: 'failed' })],
    view: {
      ...leasedView(heldLease()),
      locks: () => [
        lock('leader', 'n1'),
        lock('web', 'n2'),
        lock('billing', 'n3', { waiting: ['n1'] }),
        lock('backup', null, { begunS: 1 }),
      ],
    },
    handle: { reports: { ...fakeAgent().reports, servicesOf } },
  });
  agent.services.report([
    serviceJson({ name: 'web', state: 'waiting' }),
    serviceJson({ name: 'mail', state: 'pausing', reason: 'no disk' }),
  ]);
  const { ask } = await serve(agent);
  const { work } = await ask('GET /v1/overview');
  expect(work).toMatchObject([
    { name: 'backup', isService: false, state: 'done', hosts: [] },
    { name: 'billing', isService: false, state: 'running', hosts: ['n3'], next: ['n1'] },
    { name: 'mail', isService: true, state: 'failing', hosts: [], note: 'failing: no disk' },
    { name: 'web', isService: true, state: 'running', hosts: ['n2'], forMs: 7000, next: ['n1'] },
  ]);
});

test('the overview groups problems, and survives a wrong answer of another host', async () => {
  const answers = ['{"locks":[null,{"name":7}]}'];
  const askPeer: PeerReads['ask'] = async () => ({ status: 200, contentType: 'application/json', body: answers.pop()! });
  const missing = (subject: string, minutes: number) => {
    const message = `${subject} has been down for ${minutes} minutes`;
    return { code: 'host-missing', host: null, subject, message, hint: `quorate leave ${subject}` };
  };
  const full = (host: string) => ({ code: 'disk-full', host, message: 'the disk is full', hint: 'df -h' });
  const problems = [full('n1'), full('n2'), missing('n8', 7), missing('n9', 12)];
  const handle = { peers: { ask: askPeer, answerBy: () => {} }, problems: () => problems };
  const members = [memberView('n1'), memberView('n2'), memberView('n3')];
  const { ask } = await serve(fakeAgent({ members, view: leasedView(heldLease()), handle }));
  expect(await ask('GET /v1/overview')).toMatchObject({
    tone: 'doubt',
    title: 'There are 2 problems',
    problems: [
      { message: 'n8 has been down for 7 minutes; also n9', hint: 'quorate leave n8' },
      { message: 'n1, n2: the disk is full', hint: 'df -h' },
    ],
    work: [],
  });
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
      [lock('web', null, { stop })],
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
