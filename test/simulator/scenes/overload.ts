// Hosts that are short of CPU suffer a fault that hits many of them at once. They stay slow
// afterward, so their retries could keep each other too busy to ever recover. A budget for retries
// prevents that (R14 in quorum/RULES.md). The scene checks that the cluster recovers in time (L6).

import type { FaultAction } from '../world/faults.ts';
import { seedOf } from '../world/world.ts';
import type { Scene } from './scene.ts';
import { nameOf, range, type Simulation } from './simulation.ts';

const SLOW_FROM_MS = 4000;
const FAULTS_FROM_MS = 6000;
const HEALED_AT_MS = 16_000;
const RECOVERY_TIMEOUT_MS = 15_000;
/**
 * The share of a voter's CPU that is busy without faults. Each run draws a value from this range.
 * L6 only promises a recovery if the share is at most a third.
 */
const FAULT_FREE_CPU_SHARE = { min: 0.1, max: 1 / 3 };
/** We take the top quarter of that range to be what L6 calls "close to that third". */
const HIGH_CPU_SHARE = 0.275;
/** L6 allows twice as long if at least this many hosts join at once, which needs `--nodes`. */
const LARGE_JOIN_HOSTS = 60;
/** About how many small datagrams fit into a socket's receive buffer (../world/event-loop.ts). */
const FULL_SOCKET_DATAGRAMS = 380;

export const overload: Scene = {
  name: 'overload',
  story:
    'hosts that are short of CPU suffer outages, partitions, mass restarts and a mass join; the ' +
    'cluster is whole again soon afterward (L6)',
  nodes: (seed) => 10 + ((7 * seed) % 27),
  nodesMin: 10,
  untilMs: HEALED_AT_MS + RECOVERY_TIMEOUT_MS + 3000,
  play(sim) {
    const { nodes, random, world } = sim;
    const voterCount = 3 + 2 * random.below(3);
    // Only this many hosts are in the cluster from the start. Any others join at `joinAtMs`.
    const initialCount = random.chance(0.5) ? nodes : Math.max(voterCount, Math.floor(nodes / 2));
    world.maxVoters = voterCount;
    sim.addHosts(() => ({ seeds: range(0, 3).map(nameOf).map(seedOf) }));
    world.bootstrapTogether(
      world.hosts.slice(0, voterCount),
      world.hosts.slice(voterCount, initialCount),
    );

    const joinAtMs = random.between(FAULTS_FROM_MS, HEALED_AT_MS - 500);
    for (const host of world.hosts) {
      sim.at((host.index < initialCount ? 0 : joinAtMs) + random.between(0, 500), () =>
        host.start(),
      );
    }

    // Each second, a voter exchanges two datagrams with every host, and two more with every voter.
    const calmDatagramsPerS = 2 * (nodes + voterCount);
    const cpuShare = random.between(FAULT_FREE_CPU_SHARE.min, FAULT_FREE_CPU_SHARE.max);
    const datagramMs = (1000 * cpuShare) / calmDatagramsPerS;
    const slowHosts = range(0, random.chance(0.7) ? nodes : voterCount);
    sim.injectFault(SLOW_FROM_MS, Number.POSITIVE_INFINITY, {
      kind: 'slow',
      hosts: slowHosts,
      datagramMs,
    });

    let doMostReturnAtOnce = false;
    for (let faultsLeft = 1 + random.below(2); faultsLeft > 0; faultsLeft--) {
      const startMs = random.between(FAULTS_FROM_MS, HEALED_AT_MS - 500);
      const endMs = faultsLeft === 1 ? HEALED_AT_MS : random.between(startMs, HEALED_AT_MS);
      const actions = drawMassFault(sim, initialCount);
      for (const action of actions) sim.injectFault(startMs, endMs, action);
      const restartCount = actions.filter(({ kind }) => kind === 'power-loss').length;
      const pausedVoterCount = actions.filter(
        (action) => action.kind === 'pause' && action.host < voterCount,
      ).length;
      // A lease may already be one base interval old when the pause begins.
      const mayEndLeases = endMs - startMs >= world.timings.leaseMs - world.timings.baseIntervalMs;
      doMostReturnAtOnce ||=
        restartCount > initialCount / 2 || (pausedVoterCount > voterCount / 2 && mayEndLeases);
    }
    // Allow extra time for a voter to read and answer the backlog in its socket. Until then, it
    // only sees old packets.
    const backlogMs = (2 * FULL_SOCKET_DATAGRAMS * datagramMs) / (1 - FAULT_FREE_CPU_SHARE.max);
    const mayTakeTwiceAsLong =
      nodes - initialCount >= LARGE_JOIN_HOSTS ||
      (doMostReturnAtOnce && cpuShare >= HIGH_CPU_SHARE);
    const withinMs = (mayTakeTwiceAsLong ? 2 : 1) * (RECOVERY_TIMEOUT_MS + backlogMs);
    sim.extendTo(sim.untilMs + withinMs - RECOVERY_TIMEOUT_MS);
    sim.expectFullRecovery(HEALED_AT_MS, withinMs, sim.endMs);
  },
};

/**
 * Returns the actions of one random fault that hits many hosts: a partition, heavy packet loss, a
 * power failure, a pause, or a total network outage.
 */
function drawMassFault({ nodes, random }: Simulation, initialCount: number): FaultAction[] {
  const allHosts = range(0, nodes);
  const victims = random.sample(range(0, initialCount), 1 + random.below(initialCount - 1));
  switch (random.below(6)) {
    case 0:
      return [
        {
          kind: 'partition',
          side: victims,
          otherSide: allHosts.filter((i) => !victims.includes(i)),
        },
      ];
    case 1:
      return [
        { kind: 'loss', from: allHosts, to: allHosts, probability: random.between(0.3, 0.8) },
      ];
    case 2:
      return victims.map((host) => ({ kind: 'power-loss', host }));
    case 3:
      return victims.map((host) => ({ kind: 'pause', host }));
    default:
      return [{ kind: 'one-way', from: allHosts, to: allHosts }];
  }
}
