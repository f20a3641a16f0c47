// Scenes with faults during a *first start*, when hosts with empty disks create their cluster (R11
// in src/quorum/RULES.md). A second cluster must never form. A *founder* is one of the new
// cluster's first voters, and the *seeds* are the hosts that everybody is told to join.
//
// A cluster forms within a few milliseconds, so a fault at a random time would almost never hit the
// moments that matter. Most faults here are therefore triggered by a founder's disk write: when it
// enters a new cluster, makes its Paxos promise, accepts a value, or learns the first decision.

import { type DurableState, formatAddress, formationOf } from '../../../src/quorum/index.ts';
import type { FaultAction } from '../world/faults.ts';
import type { Host } from '../world/host.ts';
import { seedOf } from '../world/world.ts';
import type { Scene } from './scene.ts';
import { nameOf, range, type Simulation } from './simulation.ts';

const HEALED_AT_MS = 45_000;
/**
 * No fault is triggered after this time. That leaves even the last fault enough time, before
 * HEALED_AT_MS, to make a founder give up waiting for the others.
 */
const LAST_FAULT_AT_MS = 30_000;
/** The maximum number of faults that the founders' disk writes may trigger in one run. */
const FAULTS_MAX = 6;
/** A DNS name that resolves to the addresses of all the seeds. */
const ALL_SEEDS_NAME = 'seeds.sim:7946';

export const firstStart: Scene = {
  name: 'first-start',
  story:
    'new hosts with the same seeds start up amid partitions, slow disks, lost packets and dying ' +
    'founders; exactly one cluster forms, and once the faults end, every live host is in it',
  nodes: (seed) => [3, 4, 5, 6, 6, 6, 6, 7, 7, 8, 9][seed % 11]!,
  nodesMin: 3,
  untilMs: HEALED_AT_MS + 40_000,
  play(sim) {
    // Pick the hosts of one site, which a partition may separate from the rest. Hosts only meet
    // through a seed, so two clusters are most likely to form if both sides have seeds. The seeds
    // have the lowest indices, so we usually pick every second host, which splits them up.
    const allHosts = range(0, sim.nodes);
    const site = sim.random.chance(0.7)
      ? allHosts.filter((index) => index % 2 === 1)
      : sim.random.sample(allHosts, Math.floor(sim.nodes / 2));
    const faults = new FirstStartFaults(sim, addNewHosts(sim, site));
    if (sim.random.chance(0.6)) faults.split(site);
    for (const host of sim.world.hosts) {
      host.requestLock({ lock: 'web' });
      if (sim.random.chance(0.1)) faults.slowDownDisk(host.index);
      watchProgress(host, () => faults.maybeTriggerFault(host));
    }

    sim.expect(sim.untilMs - 1, 'every live host is quorate, in one cluster', () => {
      const live = sim.world.hosts.filter(({ index }) => index !== faults.deadHost);
      const clusters = new Set(live.map(({ process }) => process?.node.clusterId));
      const notQuorate = live.filter((host) => !host.isQuorate).map(({ name }) => name);
      return clusters.size === 1 && notQuorate.length === 0
        ? null
        : `${clusters.size} clusters, not quorate: ${notQuorate.join()}`;
    });
  },
};

export const wipedSeeds: Scene = {
  name: 'wiped-seeds',
  story:
    'two of five seeds and two other hosts are wiped while they are cut off from their cluster; ' +
    'they wait for it, and create no other',
  nodes: 7,
  untilMs: 70_000,
  play(sim) {
    const { random, world } = sim;
    world.maxVoters = 3;
    const seeds = range(0, 5);
    sim.addHosts(() => ({ seeds: seeds.map(nameOf).map(seedOf) }));
    sim.startHosts(200);
    sim.at(10_000, () => {
      const voters = sim.host(0).process!.node.clusterState!.voters.map(({ name }) => name);
      const isVoter = (index: number): boolean => voters.includes(nameOf(index));
      const nonVotersAmong = (indices: number[]): number[] =>
        indices.filter((index) => !isVoter(index));
      // Only one of the wiped hosts is a voter, so the cluster keeps its majority.
      const wiped = [
        ...random.sample(seeds.filter(isVoter), 1),
        ...random.sample(nonVotersAmong(seeds), 1),
        ...nonVotersAmong([5, 6]),
      ];
      const otherSide = range(0, sim.nodes).filter((index) => !wiped.includes(index));
      sim.injectFault(world.nowMs, 40_000, { kind: 'partition', side: wiped, otherSide });
      for (const host of wiped) {
        sim.injectFault(11_000, 12_000, { kind: 'crash', host, isWiped: true });
      }
    });
    sim.expectQuorate(sim.untilMs - 1, range(0, sim.nodes));
  },
};

export const lateFounder: Scene = {
  name: 'late-founder',
  story:
    'the last of three founders arrives just after another has begun to give up; that one makes ' +
    'no promise, so the three start over',
  nodes: 3,
  untilMs: 60_000,
  play(sim) {
    const { hosts } = sim.world;
    sim.addHosts();
    sim.startHosts(200);

    // Every write takes 300 ms, so that leaving takes a while. The last founder to enter the
    // cluster only finishes its first write once another founder is leaving.
    const entered = new Set<Host>();
    const isAnyoneLeaving = (): boolean =>
      hosts.some(({ process }) => process?.node.state === 'leaving');
    for (const host of hosts) {
      host.disk.interceptWrite = (makeDurable, report) => {
        const finish = (): void => {
          makeDurable();
          report();
        };
        const isLast = !entered.has(host) && entered.add(host).size === hosts.length;
        if (isLast) sim.when(sim.world.nowMs, isAnyoneLeaving, finish);
        else sim.at(sim.world.nowMs + 300, finish);
        return true;
      };
    }
    sim.expectQuorate(sim.untilMs - 1, range(0, sim.nodes));
  },
};

/**
 * Adds the hosts with a random configuration of seeds, and schedules their starts. The hosts in
 * `site` may start before the others.
 *
 * Returns the *expendable* hosts: if any one of them dies for good, the others can still form a
 * cluster.
 */
function addNewHosts(sim: Simulation, site: readonly number[]): readonly number[] {
  const { random, world, nodes } = sim;
  const pick = <Item>(...items: Item[]): Item => items[random.below(items.length)]!;
  world.maxVoters = pick(3, 3, 5, 7);
  const seeds = range(0, Math.min(nodes, pick(1, 2, 3, 3, 3, 5, 5, nodes)));
  // How the seeds appear in DNS: one name each, one name for all, names that resolve only once
  // their host has started, or names for second addresses, which reach the seeds but aren't the
  // ones that they advertise.
  const seedForm = pick('names', 'one name', 'names of running hosts', 'second addresses');
  const nonVoter = nodes > 3 && seeds.length > 1 && random.chance(0.2) ? seeds.at(-1) : undefined;
  const seedNames = seeds.map((index) => `seed-${index + 1}.sim:7946`);
  sim.addHosts((index) => ({
    seeds: seedForm === 'one name' ? [ALL_SEEDS_NAME] : seedNames,
    hasVoterRole: index !== nonVoter,
  }));
  sim.faultLog.push(
    `${seeds.length} seeds as ${seedForm}, max-voters ${world.maxVoters}` +
      (nonVoter === undefined ? '' : `, ${nameOf(nonVoter)} never votes`),
  );

  const addresses = seeds.map((index) => {
    const { address } = sim.host(index);
    if (seedForm !== 'second addresses') return address;
    const secondAddress = formatAddress(`10.200.0.${index}`, 7946);
    world.secondAddresses.set(secondAddress, address);
    return secondAddress;
  });
  world.dns.set(ALL_SEEDS_NAME, addresses);
  const startSpreadMs = pick(0, 300, 300, 10_000);
  const headStartMs = seedForm === 'names of running hosts' ? 12_000 : pick(0, 0, 5000);
  for (const host of world.hosts) {
    const startMs =
      random.between(0, startSpreadMs) + (site.includes(host.index) ? 0 : headStartMs);
    const publish = (): void => world.dns.set(seedNames[host.index]!, [addresses[host.index]!]);
    if (seeds.includes(host.index)) {
      sim.at(seedForm === 'names of running hosts' ? startMs : 0, publish);
    }
    sim.at(startMs + 1, () => host.start());
  }

  const possibleVoters = range(0, nodes).filter((index) => index !== nonVoter);
  const votingSeeds = seeds.filter((index) => index !== nonVoter);
  // A cluster needs three founders and more than half of the voting seeds (R11). So no host is
  // expendable if only three can vote, and no seed is expendable if fewer than three seeds can
  // vote.
  if (possibleVoters.length === 3) return [];
  return possibleVoters.filter((index) => votingSeeds.length >= 3 || !seeds.includes(index));
}

/**
 * Calls `callback` after each disk write in which the host, as a founder, takes a step toward a new
 * cluster.
 */
function watchProgress(host: Host, callback: () => void): void {
  let lastProgress = '';
  host.disk.onWrite = (phase) => {
    const progress = phase === 'after' ? progressOf(host.disk.durable!) : null;
    if (progress === null || progress === lastProgress) return;
    lastProgress = progress;
    callback();
  };
}

/**
 * Returns a string that changes with each step that a founder takes toward a new cluster, or null
 * if this disk doesn't belong to a voter.
 */
function progressOf({ id, clusterId, clusterState, acceptor }: DurableState): string | null {
  if (clusterId === null || clusterState === null) return null;
  if (!clusterState.voters.some((voter) => voter.id === id)) return null;
  const formation = formationOf(clusterId, clusterState);
  if (formation !== 'forming') return `${clusterId} ${formation}`;
  return `${clusterId} ${acceptor?.promised != null} ${acceptor?.accepted != null}`;
}

/**
 * Injects the random faults of the scene `first-start`. They all end by HEALED_AT_MS, except that
 * one expendable host may stay dead.
 */
class FirstStartFaults {
  /** The index of the founder that has died for good, if any. */
  deadHost: number | null = null;
  readonly #sim: Simulation;
  readonly #expendable: readonly number[];
  readonly #allHosts: readonly number[];
  #triggeredCount = 0;
  /** Heals the latest partition made by `split`. */
  #healSplit = (): void => {};

  constructor(sim: Simulation, expendable: readonly number[]) {
    this.#sim = sim;
    this.#expendable = expendable;
    this.#allHosts = range(0, sim.nodes);
    sim.at(HEALED_AT_MS, () => this.#healSplit());
  }

  /**
   * Randomly injects a fault, or none, after a founder's disk write. The fault begins within 2 ms,
   * so that few packets get through before it.
   */
  maybeTriggerFault(host: Host): void {
    const { random, world } = this.#sim;
    if (world.nowMs > LAST_FAULT_AT_MS || this.#triggeredCount >= FAULTS_MAX) return;
    // Once a value has been accepted, the cluster may form without some founder knowing it. We
    // inject more faults at that stage.
    const isDeciding = host.disk.durable!.acceptor?.accepted != null;
    if (!random.chance(isDeciding ? 0.4 : 0.15)) return;
    this.#triggeredCount += 1;
    const names = host.disk.durable!.clusterState!.voters.map(({ name }) => name);
    const founders = this.#allHosts.filter((index) => names.includes(nameOf(index)));
    const victim = random.chance(0.5) ? host.index : founders[random.below(founders.length)]!;
    const choices = [
      () => this.split(random.sample(this.#allHosts, Math.floor(this.#allHosts.length / 2))),
      () => this.split(founders),
      () => this.split(founders),
      () => this.split(founders.filter((index) => index !== victim)),
      () => this.#isolate(victim),
      () => this.#isolate(victim),
      () => this.#cutPower(victim),
      () => this.#cutPower(victim),
      () => this.slowDownDisk(victim),
      () => this.#losePackets(),
    ];
    this.#sim.at(world.nowMs + random.between(0, 2), choices[random.below(choices.length)]!);
  }

  slowDownDisk(host: number): void {
    this.#inject({ kind: 'disk', host, health: 'slow' }, this.#drawEndMs());
  }

  /** Separates `side` from all other hosts, and heals the partition of the previous call. */
  split(side: readonly number[]): void {
    this.#healSplit();
    const otherSide = this.#allHosts.filter((index) => !side.includes(index));
    this.#healSplit = this.#sim.beginFault({ kind: 'partition', side, otherSide });
  }

  /**
   * Isolates the host for so long that its wait for the other founders times out. Usually it then
   * reconnects only to some hosts, by TCP only, and with a slow disk. That makes it catch up
   * through a snapshot of the cluster state.
   */
  #isolate(host: number): void {
    const sim = this.#sim;
    const others = sim.hostsExcept(host);
    const endMs = Math.min(HEALED_AT_MS, sim.world.nowMs + sim.random.between(8000, 16_000));
    this.#inject({ kind: 'partition', side: [host], otherSide: others }, endMs);
    if (sim.random.chance(0.3)) return;
    const stillUnreachable = sim.random.sample(others, Math.floor(others.length / 2));
    sim.injectFault(endMs, HEALED_AT_MS, {
      kind: 'partition',
      side: [host],
      otherSide: stillUnreachable,
    });
    sim.injectFault(endMs, HEALED_AT_MS, { kind: 'udp-blocked', side: [host], otherSide: others });
    sim.injectFault(endMs, HEALED_AT_MS, { kind: 'disk', host, health: 'slow' });
  }

  /** Cuts the host's power for a while. One expendable host may stay off for good. */
  #cutPower(host: number): void {
    const sim = this.#sim;
    const mayDie = this.deadHost === null && this.#expendable.includes(host);
    if (mayDie && sim.random.chance(0.5)) this.deadHost = host;
    const endMs = this.deadHost === host ? 2 * sim.untilMs : this.#drawEndMs();
    this.#inject({ kind: 'power-loss', host }, endMs);
  }

  #losePackets(): void {
    const probability = this.#sim.random.between(0.2, 0.8);
    this.#inject(
      { kind: 'loss', from: this.#allHosts, to: this.#allHosts, probability },
      this.#drawEndMs(),
    );
  }

  #inject(action: FaultAction, endMs: number): void {
    this.#sim.injectFault(this.#sim.world.nowMs, endMs, action);
  }

  #drawEndMs(): number {
    const { random, world } = this.#sim;
    return Math.min(HEALED_AT_MS, world.nowMs + random.between(100, 25_000));
  }
}
