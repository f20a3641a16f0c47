// What GET /metrics reports in situations that are hard to arrange with real agents.

import { expect, test } from 'vitest';
import type { FailoverDelayView } from '../../../src/quorum/index.ts';
import { serviceJson } from '../../support/data/services.ts';
import { serve } from '../../support/fakes/api-server.ts';
import { fakeAgent } from '../../support/fakes/fake-agent.ts';
import { heldLease, leasedView, memberView } from '../../support/fakes/fake-view.ts';

async function scrape(agent: ReturnType<typeof fakeAgent>, prefix = ''): Promise<string[]> {
  const { client } = await serve(agent);
  const { status, body } = await client.request('GET', '/metrics');
  expect(status).toBe(200);
  return body.split('\n').filter((line) => line.startsWith(prefix));
}

test('the page stops growing, however many members are suspect or have problems', async () => {
  const troubledCluster = (size: number) => {
    const names = Array.from({ length: size }, (_, index) => `n${index + 1}`);
    return fakeAgent({
      members: names.map((name) => memberView(name, { state: 'suspect', phi: 9 })),
      handle: {
        problems: () => names.map((host) => ({ host, code: 'disk-full', message: '', hint: '' })),
      },
    });
  };
  const large = await scrape(troubledCluster(5000), 'quorate_');
  expect(large).toHaveLength((await scrape(troubledCluster(200), 'quorate_')).length);
  expect(large).toContain('quorate_members{state="suspect"} 5000');
  expect(large).toContain('quorate_problems 5000');
});

test('phi is reported for the other voters and for suspects', async () => {
  const members = [
    memberView('n1', { phi: 0 }),
    memberView('n2', { phi: 1.5 }),
    memberView('n3', { phi: 12, state: 'suspect' }),
    memberView('n4', { phi: 2 }),
    memberView('n5', { phi: 9, state: 'suspect' }),
  ];
  const voters = members.slice(0, 3).map(({ id, name }) => ({ id, name, ackAgeMs: 0 }));
  const clusterState = { version: 1, epoch: 1, maxVoters: 3, keyId: 0, voters };
  const agent = fakeAgent({ members, view: { clusterState } });

  expect(await scrape(agent, 'quorate_member_phi')).toEqual([
    'quorate_member_phi{member="n2"} 1.5',
    'quorate_member_phi{member="n3"} 12',
    'quorate_member_phi{member="n5"} 9',
  ]);
});

test('only a quorate agent says where services run', async () => {
  const lease = heldLease();
  const agent = fakeAgent({ view: leasedView(lease) });
  agent.services.report([serviceJson()]);
  expect(await scrape(agent, 'quorate_service_')).toEqual([
    'quorate_service_state{service="web",state="running",host="n1"} 1',
    'quorate_service_spare_hosts{service="web"} 0',
  ]);
  lease.remainingMs = 0;
  expect(await scrape(agent, 'quorate_service_')).toEqual([]);
});

test('the time left on the lease includes the failover delay, until the lease ends', async () => {
  const lease = heldLease({ remainingMs: 3000 });
  const failoverDelay = () => ({ leaseLeftMs: 62_500 }) as FailoverDelayView;
  const agent = fakeAgent({ view: { ...leasedView(lease), failoverDelay } });
  expect(await scrape(agent)).toContain('quorate_lease_remaining_seconds 62.5');
  lease.remainingMs = 0;
  expect(await scrape(agent)).toContain('quorate_lease_remaining_seconds 0');
});

test('a gossip-only agent reports no lease and no leader, so no alert can miss them', async () => {
  const lines = await scrape(fakeAgent({ view: { state: 'gossip-only' } }));
  expect(lines.filter((line) => /^quorate_(quorate|lease|leader)/.test(line))).toEqual([]);
});
