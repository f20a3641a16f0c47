// The ways in which operators really start a cluster. Each must give exactly one, or none for a
// reason that `status` names (R11).
//
// @module-tag slow

import { describe, expect, test } from 'vitest';
import { nodeProblems } from '../../src/agent/problems/lease-problems.ts';
import { formatAddress } from '../../src/quorum/index.ts';
import { nameOf, range, Simulation } from '../simulator/scenes/index.ts';
import type { LaunchOptions } from '../simulator/world/host.ts';
import { seedOf, World } from '../simulator/world/world.ts';

interface Deployment {
  readonly hosts: number;
  /** The `join` setting of each host. */
  readonly join: (index: number) => readonly string[];
  readonly maxVoters?: number;
  readonly launch?: (index: number) => Partial<LaunchOptions>;
  /** These hosts never start. */
  readonly down?: readonly number[];
  /** A firewall separates these hosts from the rest, until `HEAL_MS`. */
  readonly site?: readonly number[];
  readonly prepare?: (sim: Simulation) => void;
}

const SEEDS = [1, 2, 3];
const HEAL_MS = 25_000;
const POOL = 'pool.sim:7946';

const named = (indices: readonly number[]): string[] => indices.map(nameOf).map(seedOf);
const first = (count: number) => () => named(range(0, count));
const allOthers = (count: number) => (index: number) => named(range(0, count).toSpliced(index, 1));
const previous = (index: number): string[] => named([Math.max(0, index - 1)]);
const witnessAt = (witness: number) => (index: number) => ({ isWitness: index === witness });

function publish(sim: Simulation, name: string, indices: readonly number[]): void {
  sim.world.dns.set(
    name,
    indices.map((index) => sim.host(index).address),
  );
}

/** Makes the names of these hosts resolve to addresses that they don't advertise. */
function hideBehindSecondAddress(sim: Simulation, indices: readonly number[]): void {
  for (const { index, name, address } of indices.map((index) => sim.host(index))) {
    const second = formatAddress(`10.200.0.${index}`, 7946);
    sim.world.secondAddresses.set(second, address);
    sim.world.dns.set(seedOf(name), [second]);
  }
}

/** Plays a deployment until just before its firewall opens. */
function deploy(deployment: Deployment, seed: number): Simulation {
  const { hosts, join, maxVoters = 7, launch, down = [], site, prepare } = deployment;
  const world = new World({ seed, profile: 'lan', hasWorkloads: false, rules: 'few' });
  world.maxVoters = maxVoters;
  const sim = new Simulation(world, hosts, Number.POSITIVE_INFINITY);
  sim.addHosts((index) => ({ seeds: join(index), ...launch?.(index) }));
  prepare?.(sim);
  if (site !== undefined) {
    const otherSide = range(0, hosts).filter((index) => !site.includes(index));
    sim.injectFault(0, HEAL_MS, { kind: 'partition', side: site, otherSide });
  }
  for (const host of world.hosts) {
    if (!down.includes(host.index)) sim.at(sim.random.between(1, 500), () => host.start());
  }
  world.run(HEAL_MS - 1);
  expect(world.violation).toBeNull();
  return sim;
}

function runningClusters({ world }: Simulation): number {
  const quorate = world.hosts.filter(({ isQuorate }) => isQuorate);
  return new Set(quorate.map(({ process }) => process?.node.clusterId)).size;
}

/** The running hosts that should have a lease, but don't. */
function leftOut({ world }: Simulation): string[] {
  return world.hosts
    .filter((host) => host.process !== null && !host.launch.isGossipOnly && !host.isQuorate)
    .map(({ name }) => name);
}

function statusOf(sim: Simulation, index: number): string {
  const { process, clock } = sim.host(index);
  const problems = nodeProblems(process!.node, clock.nowMs(), clock.bootMs());
  return problems.map(({ message }) => message).join('\n');
}

describe('exactly one cluster forms', () => {
  test.each<[string, Deployment]>([
    ['`up` on 3 hosts', { hosts: 3, join: first(1) }],
    ['`up` on 20 hosts', { hosts: 20, join: first(1) }],
    ['`up` with the witness first', { hosts: 3, join: first(1), launch: witnessAt(0) }],
    ['`up` with the witness last', { hosts: 3, join: first(1), launch: witnessAt(2) }],
    [
      '`up` with a witness in Docker, behind a published port',
      {
        hosts: 3,
        join: first(1),
        launch: witnessAt(0),
        prepare: (sim) => hideBehindSecondAddress(sim, [0]),
      },
    ],
    ['`up` on 6 hosts, split', { hosts: 6, join: first(1), site: [3, 4, 5] }],
    ['Ansible on 6 hosts, split', { hosts: 6, join: first(3), site: [0, 2, 4] }],
    ['Ansible on 3 hosts', { hosts: 3, join: first(3) }],
    ['Ansible on 30 hosts', { hosts: 30, join: first(3) }],
    ['Ansible with one seed down', { hosts: 5, join: first(3), down: [1] }],
    [
      'Compose with two names missing',
      { hosts: 3, join: () => [...first(3)(), 'n4.gone:7946', 'n5.gone:7946'] },
    ],
    ['Compose, split', { hosts: 5, join: first(5), site: [0, 3] }],
    [
      'Kubernetes, with three voters and an agent on every node',
      { hosts: 8, join: first(3), launch: (index) => ({ hasVoterRole: index < 3 }) },
    ],
    [
      'seeds that are second addresses of the hosts',
      {
        hosts: 3,
        join: first(3),
        prepare: (sim) => hideBehindSecondAddress(sim, [0, 1, 2]),
      },
    ],
    ...[3, 5, 12, 13, 20].map((hosts): [string, Deployment] => [
      `${hosts} hosts that each list the others`,
      { hosts, join: allOthers(hosts) },
    ]),
    [
      '5 hosts that each list the others, with 3 voters',
      { hosts: 5, join: allOthers(5), maxVoters: 3 },
    ],
    ['9 seeds and 3 voters', { hosts: 9, join: first(9), maxVoters: 3 }],
    ['a chain of 3', { hosts: 3, join: previous }],
    ['a chain of 9', { hosts: 9, join: previous }],
    [
      'a name that still lists two retired hosts',
      {
        hosts: 7,
        join: () => [POOL],
        down: [5, 6],
        prepare: (sim) => publish(sim, POOL, range(0, 7)),
      },
    ],
  ])('%s', (_, deployment) => {
    for (const seed of SEEDS) {
      const sim = deploy(deployment, seed);
      expect(runningClusters(sim)).toBe(1);
      if (deployment.site !== undefined) sim.world.run(HEAL_MS + 15_000);
      expect(sim.world.violation).toBeNull();
      expect(runningClusters(sim)).toBe(1);
      expect(leftOut(sim)).toEqual([]);
    }
  });
});

describe('no cluster forms, and status says why', () => {
  const noVotingSeed = 'a new cluster needs a seed that may vote, and there is none';
  const memberSeed = (index: number) => ({ hasVoterRole: index > 0 });
  const gossipSeed = (index: number) => ({ hasVoterRole: index > 0, isGossipOnly: index === 0 });
  const site = [4, 5, 6];

  test.each<[string, Deployment, string]>([
    [
      'two of three seeds are down',
      { hosts: 6, join: first(3), down: [0, 1] },
      'it is waiting for 1 of n1.sim:7946 and n2.sim:7946',
    ],
    [
      'one of two seeds is down',
      { hosts: 5, join: first(2), down: [1] },
      'it is waiting for n2.sim:7946',
    ],
    ['the only seed is a member', { hosts: 7, join: first(1), launch: memberSeed }, noVotingSeed],
    ['the only seed only gossips', { hosts: 7, join: first(1), launch: gossipSeed }, noVotingSeed],
    [
      'the only seed is a member, split',
      { hosts: 7, join: first(1), launch: memberSeed, site },
      noVotingSeed,
    ],
    [
      'the only seed only gossips, split',
      { hosts: 7, join: first(1), launch: gossipSeed, site },
      noVotingSeed,
    ],
    [
      'six hosts that each list the others are split in half',
      { hosts: 6, join: allOthers(6), site: [3, 4, 5] },
      'it is waiting for 1 of n4.sim:7946, n5.sim:7946 and n6.sim:7946',
    ],
    [
      'each site has one name, which only resolves there',
      {
        hosts: 6,
        join: (index) =>
          index < 3 ? ['east.sim:7946', 'west.gone:7946'] : ['east.gone:7946', 'west.sim:7946'],
        site: [3, 4, 5],
        prepare(sim) {
          publish(sim, 'east.sim:7946', range(0, 3));
          publish(sim, 'west.sim:7946', range(3, 6));
        },
      },
      'it is waiting for west.gone:7946',
    ],
    [
      'four of seven seeds are up, but the founders are an odd number',
      { hosts: 7, join: first(7), down: [4, 5, 6] },
      'a new cluster needs 5 hosts that may vote',
    ],
    [
      'max-voters is 1',
      { hosts: 3, join: first(3), maxVoters: 1 },
      'needs three voters, but max-voters is 1',
    ],
    [
      'max-voters is 2',
      { hosts: 3, join: first(3), maxVoters: 2 },
      'needs three voters, but max-voters is 2',
    ],
  ])('%s', (_, deployment, reason) => {
    for (const seed of SEEDS) {
      const sim = deploy(deployment, seed);
      expect(runningClusters(sim)).toBe(0);
      expect(statusOf(sim, 2)).toContain(reason);
    }
  });
});

// Voters are never moved between zones later, so the founders have to be spread well.
test('every zone gets a voter, even if the seeds are in only two of them', () => {
  const zoneOf = (index: number): string => 'abc'[Math.floor(index / 3)]!;
  for (const seed of SEEDS) {
    const launch = (index: number) => ({ zone: zoneOf(index) });
    const sim = deploy({ hosts: 9, join: first(5), maxVoters: 5, launch }, seed);
    const { voters } = sim.host(0).process!.node.clusterState!;
    const zones = voters.map(({ name }) => zoneOf(Number(name.slice(1)) - 1));
    expect(new Set(zones).size).toBe(3);
  }
});

describe('outside assumption 3, a split gives two clusters, which merge when they meet', () => {
  const startedFirst = range(0, 3);
  test.each<[string, Deployment]>([
    ['a chain of 6', { hosts: 6, join: previous, site: [3, 4, 5] }],
    [
      'a name that grows from 3 to 8 hosts',
      {
        hosts: 8,
        join: () => [POOL],
        site: startedFirst,
        down: range(3, 8),
        prepare(sim) {
          publish(sim, POOL, startedFirst);
          sim.at(5000, () => {
            publish(sim, POOL, range(0, 8));
            for (const index of range(3, 8)) sim.host(index).start();
          });
        },
      },
    ],
    [
      '`join` extended from 3 to 8 hosts',
      { hosts: 8, join: (index) => first(index < 3 ? 3 : 8)(), site: startedFirst },
    ],
    [
      'all hosts wiped, each with the seed that `up` once saved for it',
      { hosts: 6, join: (index) => named([[0, 0, 0, 0, 3, 3][index]!]), site: startedFirst },
    ],
  ])('%s', (_, deployment) => {
    const prepare = (sim: Simulation): void => {
      sim.world.brokenAssumption = 'one-key-one-cluster';
      deployment.prepare?.(sim);
    };
    const sim = deploy({ ...deployment, prepare }, 1);
    expect(runningClusters(sim)).toBe(2);
    sim.world.run(HEAL_MS + 60_000);
    expect(sim.world.violation).toBeNull();
    expect(runningClusters(sim)).toBe(1);
    expect(leftOut(sim)).toEqual([]);
  });
});
