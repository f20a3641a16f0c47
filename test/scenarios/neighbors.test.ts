// A cluster meets an older one with the same key, and only gives up its state if that one would
// have all of its hosts (R11). The scene `neighbors` does the same amid random faults.

import { expect, test } from 'vitest';
import { joiningProblems } from '../../src/agent/problems/joining-problems.ts';
import { CURRENT_KEY, LIMITS, newClusterId } from '../../src/quorum/index.ts';
import { Simulation } from '../simulator/scenes/index.ts';
import {
  type SimulatedAgent,
  type SimulatedAgentOptions,
  SimulatedCluster,
} from '../simulator/script/cluster.ts';
import { playOn } from '../simulator/script/holders.ts';
import { quorate } from '../simulator/script/setups.ts';
import { seedOf, World } from '../simulator/world/world.ts';

const STAGING = newClusterId(1000, 'aaaaaaa');
const PROD = newClusterId(2000, 'bbbbbbb');
const MEMBER = { hasVoterRole: false, featureLevel: 2 };

/** Staging is older. They meet when one of prod's seeds begins to resolve to a host of staging. */
function neighbors(
  ofStaging: Partial<SimulatedAgentOptions> = {},
  ofLastInProd: Partial<SimulatedAgentOptions> = {},
) {
  const cluster = new SimulatedCluster();
  cluster.world.brokenAssumption = 'one-key-one-cluster';
  cluster.switchOff({ 'I11-one-cluster': 'the clusters may stay apart' });
  const staging = cluster.addAgents(3, (i) => ({
    name: `staging-${i}`,
    cluster: STAGING,
    featureLevel: 2,
    ...ofStaging,
  }));
  const prod = cluster.addAgents(3, (i) => ({
    name: `prod-${i}`,
    cluster: PROD,
    featureLevel: 2,
    seeds: ['10.0.0.4:7946', 'reused:7946'],
    ...(i === 3 && ofLastInProd),
  }));
  cluster.pass(10_000);
  staging[0].command({
    kind: 'entry',
    entry: { namespace: 'level', name: 'feature', value: '2', by: '' },
  });
  cluster.pass(1000);
  const meet = (heir = staging[0], ms = 45_000): void => {
    cluster.names.set('reused:7946', [heir.address]);
    playOn(cluster, prod, ms, { featureLevel: 2 });
  };
  return { cluster, staging, prod, meet };
}

function expectQuorateIn(clusterId: string, agents: readonly SimulatedAgent[]): void {
  for (const agent of agents)
    expect([agent.node.clusterId, quorate(agent)]).toStrictEqual([clusterId, true]);
}

function adviceOf({ node, host }: SimulatedAgent): string {
  const now = host.clock.nowMs();
  return JSON.stringify(joiningProblems(node, node.diagnosis(now), now));
}

test('the younger cluster joins an older one that has a place for all of its hosts', () => {
  const { prod, meet } = neighbors();
  meet();
  expectQuorateIn(STAGING, prod);
});

// An agent once forgot the other cluster only if somebody asked for its status in between.
test('hosts that have joined us and then fail are not taken for their old cluster', () => {
  const { cluster, staging, prod, meet } = neighbors();
  meet();
  cluster.cut(staging, prod);
  cluster.pass(15_000);
  for (const agent of staging) expect(adviceOf(agent)).not.toContain('other-cluster');
});

test('a cluster with another name is left alone', () => {
  const { cluster, prod, meet } = neighbors({ clusterName: 'staging' });
  prod[0].command({ kind: 'failover-delay', ms: 60_000, forMs: null });
  meet();
  expectQuorateIn(PROD, prod);
  // A rival with our own name would cut the failover delay short (R13).
  for (const agent of prod.slice(1)) agent.crash();
  cluster.pass(15_000);
  expectQuorateIn(PROD, [prod[0]]);
});

test.each([
  ['is too old', { featureLevel: 1 }, 'until prod-3 runs a newer version'],
  ['has a name that is taken', { name: 'staging-2' }, 'each has a host named staging-2'],
])('the whole cluster stays if one of its hosts %s', (_why, options, advice) => {
  const { prod, meet } = neighbors({}, options);
  meet();
  expectQuorateIn(PROD, prod);
  for (const agent of prod) expect(adviceOf(agent)).toContain(advice);
});

test('a cluster stays until it can reach the other over TCP', () => {
  const { cluster, staging, prod, meet } = neighbors();
  for (const agent of staging) cluster.closedToTcp.add(agent.address);
  meet(staging[0], 75_000);
  expectQuorateIn(PROD, prod);
  expect(adviceOf(prod[0])).toContain('over TCP');
  cluster.closedToTcp.clear();
  meet();
  expectQuorateIn(STAGING, prod);
});

test('a host of the older cluster can restart beside one that stays', () => {
  const { cluster, staging, meet } = neighbors({}, { featureLevel: 1 });
  meet();
  staging[0].crash();
  const restarted = cluster.restart(staging[0], { featureLevel: 2 });
  cluster.pass(10_000);
  expectQuorateIn(STAGING, [restarted]);
});

test('a namesake that is only rebooting keeps the clusters apart', () => {
  const { cluster, staging, prod, meet } = neighbors();
  const namesake = cluster.join('prod-3', staging[0], MEMBER);
  cluster.pass(3000);
  namesake.command({ kind: 'stop' });
  meet();
  expectQuorateIn(PROD, prod);
});

test('a namesake counts until it has been down for ten minutes', { tags: 'slow' }, () => {
  const { cluster, staging, prod, meet } = neighbors({}, { name: 'staging-3' });
  meet(staging[0], 660_000);
  staging[2].crash();
  meet(staging[0], 540_000);
  expectQuorateIn(PROD, prod);
  // Losing touch doesn't start the wait over.
  cluster.cut(staging, prod);
  cluster.pass(15_000);
  cluster.heal();
  meet(staging[0], 90_000);
  expectQuorateIn(STAGING, prod);
});

test('a host that was reinstalled at its old address is no namesake', () => {
  const { cluster, staging, prod, meet } = neighbors();
  staging[2].crash();
  cluster.cut(staging, staging);
  prod.push(cluster.join('staging-3', prod[0], { ...MEMBER, address: staging[2].address }));
  cluster.pass(3000);
  expectQuorateIn(PROD, prod);
  cluster.heal();
  meet();
  expectQuorateIn(STAGING, prod);
});

test('the older cluster starts nothing beside the other just because TCP is late', () => {
  const { cluster, staging, prod } = neighbors();
  for (const agent of staging) {
    agent.crash();
    cluster.closedToTcp.add(agent.address);
  }
  const options = { featureLevel: 2, seeds: [prod[0].address] };
  const restarted = staging.map((agent) => cluster.restart(agent, options));
  cluster.pass(20_000);
  expect(restarted.some(quorate)).toBe(false);
  cluster.closedToTcp.clear();
  playOn(cluster, prod, 10_000, { featureLevel: 2 });
  expectQuorateIn(STAGING, [...restarted, ...prod]);
});

test('a cluster stays if a firewall only lets the reused address through', () => {
  const { cluster, staging, prod, meet } = neighbors();
  cluster.cut(staging, prod);
  meet(cluster.join('heir', staging[0], MEMBER), 75_000);
  expectQuorateIn(PROD, prod);
  expect(adviceOf(prod[0])).toContain('voters are out of reach');
});

test('a cluster stays if the other has switched to a new key, and still accepts the old one', () => {
  const { staging, prod, meet } = neighbors();
  for (const [key, agents] of Object.entries({ new: staging, old: prod }))
    for (const agent of agents)
      agent.command({ kind: 'set-values', changes: { [CURRENT_KEY]: key } });
  meet();
  expectQuorateIn(PROD, prod);
});

test('a failover delay still works beside a cluster that stays', () => {
  const { cluster, staging, meet } = neighbors({}, { featureLevel: 1 });
  staging[0].command({ kind: 'failover-delay', ms: 60_000, forMs: null });
  meet();
  for (const agent of staging.slice(1)) agent.crash();
  cluster.pass(15_000);
  expectQuorateIn(STAGING, [staging[0]]);
});

test('a host does not fall back into the cluster that it has left, although that answers first', () => {
  const { cluster, staging, prod, meet } = neighbors();
  const isStaging = (at: string): boolean => staging.some(({ address }) => address === at);
  cluster.delayMs = (from, to) => (isStaging(from) === isStaging(to) ? 1 : 20);
  // The other two can't follow yet.
  cluster.cut(staging, prod.slice(1));
  meet();
  expect(cluster.eventTimes(prod[0], 'exits')).toHaveLength(1);
});

test('a cluster stays if the other is full', ({ onTestFinished }) => {
  const { cluster, staging, prod, meet } = neighbors();
  const { membersMax } = LIMITS;
  onTestFinished(() => void Object.assign(LIMITS, { membersMax }));
  Object.assign(LIMITS, { membersMax: 5 });
  meet();
  expectQuorateIn(PROD, prod);
  expect(adviceOf(prod[0])).toContain('the other one is full');
  const newcomer = cluster.join('newcomer', staging[0], MEMBER);
  cluster.pass(3000);
  expect(adviceOf(newcomer)).toContain('its member list is full');
});

test('hosts that were started with another profile adopt that of their new cluster', () => {
  const { cluster, staging, prod } = neighbors();
  cluster.names.set('reused:7946', [staging[0].address]);
  playOn(cluster, prod, 45_000, { featureLevel: 2, profile: 'wan' });
  expectQuorateIn(STAGING, prod);
  expect(prod.map(({ node }) => node.timings.profile)).toStrictEqual(['lan', 'lan', 'lan']);
});

// The last host used to take its former fellow for a namesake, and stayed behind for good.
test('a host that was down during the merge follows the others, although one has moved', () => {
  const world = new World({ seed: 1, profile: 'lan' });
  const sim = new Simulation(world, 4, 60_000);
  world.brokenAssumption = 'one-key-one-cluster';
  sim.addHosts((index) => ({ isFounder: index === 0, seeds: [seedOf('n1')] }));
  world.bootstrapTogether(world.hosts.slice(0, 1));
  const older = world.bootstrappedTogether;
  world.bootstrapTogether(world.hosts.slice(1));
  sim.startHosts(1000);
  sim.isolate(0, 20_000, 0);
  sim.command(10_000, 0, {
    kind: 'entry',
    entry: { namespace: 'level', name: 'age', value: '9', by: '' },
  });
  sim.injectFault(12_000, 45_000, { kind: 'power-loss', host: 3 });
  sim.injectFault(13_000, 14_000, { kind: 'crash', host: 2, isMoved: true });
  world.run(sim.untilMs);
  expect(world.violation).toBeNull();
  expect(sim.host(3).process?.node.clusterId).toBe(older);
});
