// Two clusters share a key, and know nothing of each other until one reuses the address of a dead
// host of the other (R11). This is prometheus/alertmanager#2250.

import type { FaultAction } from '../world/faults.ts';
import type { Host } from '../world/host.ts';
import { seedOf } from '../world/world.ts';
import type { Scene } from './scene.ts';
import { nameOf, range, type Simulation } from './simulation.ts';

/** What keeps the clusters from merging. The seed picks one. */
const OBSTACLES = ['none', 'cluster-name', 'version', 'host-name', 'tcp'] as const;

/** Each has three voters, and then a member. */
const OLDER = range(0, 4);
const YOUNGER = range(4, 8);
const MEET_MS = 30_000;
const HEALED_MS = 60_000;

export const neighbors: Scene = {
  name: 'neighbors',
  story:
    'a host gets the address of a dead member of another cluster with the same key, amid random ' +
    'faults; the clusters either merge completely, or both keep their state and their leases',
  nodes: 8,
  untilMs: 120_000,
  play(sim) {
    const { random, world } = sim;
    const obstacle = OBSTACLES[sim.seed % OBSTACLES.length]!;
    world.brokenAssumption = 'one-key-one-cluster';
    // It takes an intact network for a meeting, but these clusters have no reason to call each other.
    world.switchOff('I11-one-cluster');

    const misfit = YOUNGER[random.below(3)]!;
    sim.addHosts((index) => {
      const own = OLDER.includes(index) ? OLDER : YOUNGER;
      return {
        seeds: own.slice(0, 3).map(nameOf).map(seedOf),
        hasVoterRole: index !== own[3],
        featureLevel: obstacle === 'version' && index === misfit ? 1 : 2,
      };
    });
    if (obstacle === 'host-name')
      sim.host(misfit).launch = { ...sim.host(misfit).launch, name: nameOf(random.below(3)) };
    if (obstacle === 'tcp')
      sim.injectFault(0, sim.untilMs, { kind: 'tcp-blocked', side: OLDER, otherSide: YOUNGER });
    for (const own of [OLDER, YOUNGER]) {
      const hosts = own.map((index) => sim.host(index));
      const clusterName = own === OLDER && obstacle === 'cluster-name' ? 'staging' : 'sim';
      world.bootstrapTogether(hosts.slice(0, 3), hosts.slice(3), clusterName);
    }
    sim.startHosts(1000);
    for (const host of world.hosts) host.requestLock({ lock: 'web' });
    raiseLevel(sim, 'age', 9);
    raiseLevel(sim, 'feature', 2);

    const [dead, heir] = random.chance(0.5) ? [3, 7] : [7, 3];
    reuseAddress(sim, sim.host(dead), sim.host(heir));
    const living = sim.others(dead);
    for (let left = random.below(6); left > 0; left--) {
      const startMs = random.between(MEET_MS, HEALED_MS);
      sim.injectFault(startMs, random.between(startMs, HEALED_MS), drawFault(sim, living));
    }

    const clusterOf = (index: number) => sim.host(index).disk.durable?.clusterId;
    const before = range(0, sim.nodes).map(clusterOf);
    sim.expectQuorate(sim.untilMs - 1, living);
    sim.expectTrue(sim.untilMs - 1, `with obstacle ${obstacle}, all are in the right cluster`, () =>
      living.every((index) => clusterOf(index) === before[obstacle === 'none' ? 0 : index]),
    );
  },
};

/** Saves us from simulating the hours that the older cluster would need to get there. */
function raiseLevel(sim: Simulation, name: string, level: number): void {
  const entry = { namespace: 'level', name, value: String(level), by: '' } as const;
  sim.command(12_000, 0, { kind: 'entry', entry });
}

function reuseAddress(sim: Simulation, dead: Host, heir: Host): void {
  sim.at(sim.random.between(MEET_MS - 12_000, MEET_MS - 1), () => dead.losePower());
  sim.at(MEET_MS - 1, () => {
    const { address } = dead;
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
