// Two clusters share a key, but know nothing of each other. Then a host of one cluster, the *heir*,
// gets the address of a dead host of the other. This accident merged two clusters in
// prometheus/alertmanager#2250.
//
// When the clusters meet, the newer one stops its work (R11 in quorum/RULES.md). If it is *young*
// (under ten minutes old), its hosts then join the older one. If it is *established*, it *stands
// down*: it keeps its state, but runs nothing.

import { ESTABLISHED_AGE_MS, PROFILES } from '../../../src/quorum/index.ts';
import type { FaultAction } from '../world/faults.ts';
import type { Host } from '../world/host.ts';
import { seedOf } from '../world/world.ts';
import type { Scene } from './scene.ts';
import { nameOf, range, type Simulation } from './simulation.ts';

/**
 * The run's seed picks one of these variants. Clusters are established unless noted.
 *
 * - `both-young`: both clusters are young.
 * - `one-young`: the second cluster is young.
 * - `established`: all hosts lose power after the clusters have met.
 * - `namesakes`: both clusters use the same host names.
 * - `other-name`: the clusters have different names, so they must ignore each other.
 */
const VARIANTS = ['both-young', 'one-young', 'established', 'namesakes', 'other-name'] as const;
type Variant = (typeof VARIANTS)[number];

/** The number of voters in each cluster. They are the cluster's first hosts. */
const VOTER_COUNT = 3;
const ADDRESS_REUSED_AT_MS = 5000;
const MEET_AT_MS = 12_000;
/**
 * When the clusters meet if they switch to the slower `wan` timing profile. Agents only try a dead
 * member's address after most of the failure timeout, which is longer with `wan`. If the partition
 * ended sooner, ../checkers/one-cluster.ts could fail the run while the agents are still waiting.
 */
const MEET_WAN_AT_MS = ADDRESS_REUSED_AT_MS + PROFILES.wan.failMs + 2000;
const HEALED_AT_MS = 33_000;
const POWER_LOSS_AT_MS = 43_000;

export const neighbors: Scene = {
  name: 'neighbors',
  story:
    'a host gets the address of a dead member of another cluster with the same key, amid random ' +
    'faults; the newer cluster joins the older one if it is young, and otherwise only stops',
  nodes: 8,
  nodesMin: 8,
  untilMs: 55_000,
  play(sim) {
    const { random, world } = sim;
    const variant = VARIANTS[sim.seed % VARIANTS.length]!;
    world.brokenAssumption = 'one-key-one-cluster';
    // Pick the size of the first cluster. Each cluster has at least one member besides its voters.
    const firstClusterSize = [VOTER_COUNT + 1, sim.nodes >> 1, sim.nodes - VOTER_COUNT - 1][
      random.below(3)
    ]!;
    const [firstCluster, secondCluster] = [
      range(0, firstClusterSize),
      range(firstClusterSize, sim.nodes),
    ];
    createClusters(sim, firstCluster, secondCluster, variant);
    sim.startHosts(1000);
    for (const host of world.hosts) host.requestLock({ lock: 'web' });

    const [clusterOfDead, clusterOfHeir] = random.chance(0.5)
      ? [firstCluster, secondCluster]
      : [secondCluster, firstCluster];
    reuseAddress(sim, sim.host(clusterOfDead[VOTER_COUNT]!), sim.host(clusterOfHeir[VOTER_COUNT]!));
    const livingHosts = sim.hostsExcept(clusterOfDead[VOTER_COUNT]!);
    const partition: FaultAction = {
      kind: 'partition',
      side: firstCluster,
      otherSide: secondCluster,
    };
    const switchesToWan = variant !== 'established' && sim.seed % 3 === 0;
    if (switchesToWan) switchToWan(sim, [firstCluster[0]!, secondCluster[0]!]);
    const meetAtMs = switchesToWan ? MEET_WAN_AT_MS : MEET_AT_MS;
    sim.injectFault(0, meetAtMs, partition);
    if (random.chance(0.5)) {
      for (let atMs = meetAtMs; atMs < HEALED_AT_MS; atMs += 7000) {
        sim.injectFault(atMs + random.between(0, 3000), atMs + 7000, partition);
      }
    }
    // Spare the heir, because without it the clusters would have no way to find each other.
    const faultTargets = livingHosts.filter((index) => index !== clusterOfHeir[VOTER_COUNT]);
    for (let faultsLeft = random.below(6); faultsLeft > 0; faultsLeft--) {
      const startMs = random.between(meetAtMs, HEALED_AT_MS);
      sim.injectFault(startMs, random.between(startMs, HEALED_AT_MS), drawFault(sim, faultTargets));
    }
    if (variant === 'established') {
      // Both clusters lose power, and restart with a partition between them. The one that stood
      // down must remember that it did.
      for (const host of livingHosts) {
        sim.injectFault(POWER_LOSS_AT_MS, POWER_LOSS_AT_MS + 500, { kind: 'power-loss', host });
      }
      sim.injectFault(POWER_LOSS_AT_MS, sim.untilMs, partition);
    }
    expectOutcome(sim, livingHosts, variant);
  },
};

/** Adds the hosts of both clusters, with disks that already hold their cluster's state. */
function createClusters(
  sim: Simulation,
  firstCluster: number[],
  secondCluster: number[],
  variant: Variant,
): void {
  sim.addHosts((index) => {
    const ownCluster = firstCluster.includes(index) ? firstCluster : secondCluster;
    return {
      seeds: ownCluster.slice(0, VOTER_COUNT).map(nameOf).map(seedOf),
      hasVoterRole: ownCluster.indexOf(index) < VOTER_COUNT,
    };
  });
  for (const cluster of [firstCluster, secondCluster]) {
    const hosts = cluster.map((index) => sim.host(index));
    // With a failover delay, agents wait longer before they try a dead member's address, so the
    // clusters could meet too late for ../checkers/one-cluster.ts. But agents try their join
    // addresses (`seeds`) every two seconds, so we add the address of the host that may die.
    const { address } = hosts[VOTER_COUNT]!;
    sim.world.dns.set(address, [address]);
    for (const host of sim.world.randomFailoverDelayMs > 0 ? hosts : []) {
      host.launch = { ...host.launch, seeds: [...host.launch.seeds, address] };
    }
    if (variant === 'namesakes') {
      for (const [i, host] of hosts.entries()) host.launch = { ...host.launch, name: nameOf(i) };
    }
    const isYoung =
      variant === 'both-young' || (variant === 'one-young' && cluster === secondCluster);
    sim.world.bootstrapTogether(hosts.slice(0, VOTER_COUNT), hosts.slice(VOTER_COUNT), {
      clusterName: variant === 'other-name' && cluster === firstCluster ? 'staging' : 'sim',
      ageMs: isYoung ? 0 : ESTABLISHED_AGE_MS,
    });
  }
}

/**
 * Has each of these hosts switch its cluster to the `wan` profile. Both clusters must switch,
 * because an agent goes by its own profile when it waits for the other cluster's work to stop. If
 * only cluster A had the longer timings, cluster B could start a service that A still runs.
 */
function switchToWan(sim: Simulation, hosts: readonly number[]): void {
  for (const host of hosts) {
    sim.command(sim.random.between(ADDRESS_REUSED_AT_MS, MEET_AT_MS), host, {
      kind: 'profile',
      profile: 'wan',
    });
  }
  sim.extendTo(sim.untilMs + PROFILES.wan.failMs);
}

/**
 * Requires each living host to end up in the right cluster, and to be quorate unless that cluster
 * has to stand down.
 */
function expectOutcome(sim: Simulation, livingHosts: readonly number[], variant: Variant): void {
  const clusterOf = (index: number) => sim.host(index).disk.durable?.clusterId;
  const originalIds = range(0, sim.nodes).map(clusterOf);
  // Cluster ids sort by creation time, but a young cluster always counts as newer than an
  // established one.
  const olderId = variant === 'one-young' ? originalIds[0] : originalIds.toSorted()[0];
  for (const index of livingHosts) {
    const expectedId =
      variant === 'both-young' || variant === 'one-young' ? olderId : originalIds[index];
    const shouldWork = expectedId === olderId || variant === 'other-name';
    sim.expectTrue(
      sim.endMs - 1,
      `${variant}: ${nameOf(index)} ${shouldWork ? 'works' : 'stands down'} in ${expectedId}`,
      () => clusterOf(index) === expectedId && sim.host(index).isQuorate === shouldWork,
    );
  }
}

/** Switches `dead` off for good, and restarts `heir` at its address. */
function reuseAddress(sim: Simulation, dead: Host, heir: Host): void {
  sim.command(ADDRESS_REUSED_AT_MS - 2000, heir.index, { kind: 'stop' });
  sim.at(ADDRESS_REUSED_AT_MS, () => {
    const { address } = dead;
    dead.losePower();
    heir.losePower();
    sim.world.moveHost(dead);
    sim.world.moveHost(heir, address);
    heir.start();
  });
}

function drawFault({ random }: Simulation, hosts: readonly number[]): FaultAction {
  const host = hosts[random.below(hosts.length)]!;
  const side = hosts.filter((index) => index === host || random.chance(0.3));
  const faults: FaultAction[] = [
    { kind: 'power-loss', host },
    { kind: 'stop', host },
    { kind: 'pause', host },
    { kind: 'partition', side, otherSide: hosts.filter((index) => !side.includes(index)) },
    { kind: 'loss', from: hosts, to: hosts, probability: 0.2 },
    { kind: 'delay', from: side, to: hosts, upToMs: 2000 },
  ];
  return faults[random.below(faults.length)]!;
}
