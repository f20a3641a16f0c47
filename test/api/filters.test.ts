// What a filter costs in a real agent with a long list.

import { expect, onTestFinished, test, vi } from 'vitest';
import { MemberViews } from '../../src/quorum/operator/member-views.ts';
import { startedAgent } from '../support/agent.ts';
import { LightPeers, type LightPeersOptions } from '../support/light-peers.ts';
import { until } from '../support/until.ts';

async function agentAmong(options: LightPeersOptions) {
  const agent = await startedAgent();
  const peers = await LightPeers.start(options);
  onTestFinished(() => peers.close());
  await peers.introduceTo([agent.address]);
  return agent;
}

test('a filter builds no rows for the hosts that it leaves out', { tags: 'slow' }, async () => {
  const { cluster } = await agentAmong({ count: 100, peer: (i) => ({ tags: { shard: `${i}` } }) });
  const isComplete = async () => (await cluster.members({ tag: 'shard' })).members.length === 100;
  await until(isComplete, 'the agent lists every peer', 25_000);
  // Time would be a poor measure on a busy machine, so we count rows.
  const buildRow = vi.spyOn(MemberViews.prototype, 'named');
  onTestFinished(() => buildRow.mockRestore());

  const selected = { members: [{ name: 'peer-7' }] };
  expect(await cluster.members({ tag: 'shard=7' })).toMatchObject(selected);
  expect((await cluster.watch({ tag: 'shard=7' }).next()).value).toMatchObject(selected);
  expect(await cluster.members({ state: 'stopped' })).toMatchObject({ members: [] });
  const built = new Set(buildRow.mock.calls.map(([name]) => name));
  expect(built).toContain('peer-7');
  expect(built.size).toBeLessThan(20);
});
