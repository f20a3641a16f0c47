// A scene with the events of ordinary operation, such as restarts, partitions and new disks. They
// happen in random order, and far more often than in real life.
//
// Most events hit several hosts together, as a power failure or a careless rollout does. The next
// one often starts before the cluster has recovered. The scene `random-faults`, by contrast, rarely
// restarts a majority at once.
//
// The scene stays within the assumptions in quorum/RULES.md: no disk is copied or restored, nobody
// runs `recover`, and at most two hosts lose their disks.

import { isMajorityLost } from '../world/disk.ts';
import type { FaultAction } from '../world/faults.ts';
import type { Scene } from './scene.ts';
import { range, type Simulation } from './simulation.ts';

const FAULTS_FROM_MS = 4000;
/** The length of the final period without faults. */
const CALM_MS = 22_000;
const RECOVERY_TIMEOUT_MS = 20_000;
/** How long an agent gets to stop cleanly before we kill it. */
const SHUTDOWN_TIMEOUT_MS = 1500;
/**
 * The maximum number of lost disks in one run. Three hosts with empty disks could create a second
 * cluster (assumption 3).
 */
const NEW_DISKS_MAX = 2;

export const ordinary: Scene = {
  name: 'ordinary',
  story:
    'restarts, power failures, partitions, voter changes, new disks, addresses and names, slow ' +
    'disks and late packets; no lock has two holders, and the cluster heals',
  nodes: (seed) => [3, 3, 4, 3, 5][seed % 5]!,
  nodesMin: 3,
  untilMs: 56_000,
  play(sim) {
    const { random, world } = sim;
    const voterCount = sim.nodes < 5 ? 3 : 5;
    sim.startExistingCluster(voterCount);
    const healedMs = Math.max(FAULTS_FROM_MS, sim.untilMs - CALM_MS);
    const names = world.hosts.map(({ name }) => name);
    for (const host of world.hosts) {
      host.requestLock({ lock: 'web' }).scheduleRandomActions(random, healedMs, names);
    }

    const events = new RandomEvents(sim, healedMs);
    // Cubing the random number makes most gaps short, so events come in bursts with a few longer
    // breaks between them.
    for (
      let atMs = FAULTS_FROM_MS;
      atMs < healedMs - SHUTDOWN_TIMEOUT_MS;
      atMs += 100 + 9000 * random.unit() ** 3
    ) {
      events.scheduleEvent(atMs);
    }
    for (let atMs = FAULTS_FROM_MS; atMs < healedMs; atMs += random.between(0, 5000)) {
      events.scheduleEntryWrite(atMs);
    }

    sim.expectRecovery(healedMs, RECOVERY_TIMEOUT_MS);
    sim.expectTrue(
      sim.untilMs - 1,
      'a command runs under the lock, unless most voters have lost their disks',
      () => {
        const isRunning = world.hosts.some(({ children }) =>
          children.some(({ heldLock }) => heldLock?.lock === 'web'),
        );
        return isRunning || isMajorityLost(world.hosts.map(({ disk }) => disk));
      },
    );
  },
};

/** Schedules random events, all of which are over at `healedMs`. */
class RandomEvents {
  readonly #sim: Simulation;
  readonly #healedMs: number;
  #newDiskCount = 0;

  constructor(sim: Simulation, healedMs: number) {
    this.#sim = sim;
    this.#healedMs = healedMs;
  }

  /** Schedules one random event, which hits one host or a random group of hosts. */
  scheduleEvent(atMs: number): void {
    const { random, nodes } = this.#sim;
    const host = random.below(nodes);
    const group = range(0, nodes).filter((index) => index === host || random.chance(0.5));
    const outsideGroup = range(0, nodes).filter((index) => !group.includes(index));
    const draw = random.below(12);
    if (draw < 3) {
      this.#restart(atMs, group);
    } else if (draw < 4) {
      this.#restart(atMs, [host]);
    } else if (draw < 5) {
      this.#partition(atMs, [host], this.#sim.hostsExcept(host));
    } else if (draw < 7) {
      this.#partition(atMs, group, outsideGroup);
    } else if (draw < 8) {
      this.#delayPackets(atMs, group);
    } else if (draw < 9) {
      for (const index of group) this.#inject(atMs, { kind: 'disk', host: index, health: 'slow' });
    } else if (draw < 10) {
      this.#replaceDisk(atMs, host);
    } else {
      this.#changeMembership(atMs, host);
    }
  }

  /**
   * Has an operator stop or start the unused lock `db`, which writes a small value (an *entry*) to
   * the cluster state. ../checkers/answers.ts compares the agent's answer with what the cluster
   * really decided (I12).
   */
  scheduleEntryWrite(atMs: number): void {
    const { random, nodes } = this.#sim;
    const entry = {
      namespace: 'stopped',
      name: 'db',
      value: random.chance(0.5) ? '' : null,
      by: 'anna',
    } as const;
    this.#sim.command(atMs, random.below(nodes), { kind: 'entry', entry });
  }

  /**
   * Takes the hosts down together, and brings them back one by one, some with a new address or
   * name.
   */
  #restart(atMs: number, hosts: readonly number[]): void {
    const { random } = this.#sim;
    const outage = (['stop', 'crash', 'power-loss'] as const)[random.below(3)]!;
    const crashAtMs = outage === 'stop' ? atMs + SHUTDOWN_TIMEOUT_MS : atMs;
    for (const host of hosts) {
      const restartAtMs = this.#drawEndMs(crashAtMs);
      if (outage !== 'crash') this.#sim.injectFault(atMs, restartAtMs, { kind: outage, host });
      // Add a `crash` fault to every kind of outage. The crash kills an agent that is slow to stop,
      // and is the only fault that can change the host's address or name.
      this.#sim.injectFault(crashAtMs, restartAtMs, {
        kind: 'crash',
        host,
        isMoved: random.chance(0.2),
        isRenamed: random.chance(0.1),
      });
    }
  }

  #partition(atMs: number, side: readonly number[], otherSide: readonly number[]): void {
    if (otherSide.length === 0) return;
    const isOneWay = this.#sim.random.chance(0.3);
    this.#inject(
      atMs,
      isOneWay
        ? { kind: 'one-way', from: side, to: otherSide }
        : { kind: 'partition', side, otherSide },
    );
  }

  #delayPackets(atMs: number, from: readonly number[]): void {
    const { random, nodes } = this.#sim;
    const to = range(0, nodes);
    const upToMs = random.chance(0.5) ? 300 : 6000;
    this.#inject(
      atMs,
      random.chance(0.3) ? { kind: 'stall', from, to } : { kind: 'delay', from, to, upToMs },
    );
  }

  #replaceDisk(atMs: number, host: number): void {
    if (this.#newDiskCount === NEW_DISKS_MAX) return;
    this.#newDiskCount += 1;
    this.#inject(atMs, {
      kind: 'crash',
      host,
      isWiped: true,
      isMoved: this.#sim.random.chance(0.2),
    });
  }

  /**
   * Has the host leave, or sends its agent a request to add or remove a voter or forget a member.
   */
  #changeMembership(atMs: number, host: number): void {
    const { random, nodes } = this.#sim;
    const request = (['remove', 'remove', 'add', 'forget', 'leave'] as const)[random.below(5)]!;
    if (request === 'leave') {
      this.#inject(atMs, { kind: 'leave', host });
    } else {
      this.#sim.injectFault(atMs, atMs, {
        kind: 'operator-request',
        host,
        request,
        of: random.below(nodes),
      });
    }
  }

  #inject(atMs: number, action: FaultAction): void {
    this.#sim.injectFault(atMs, this.#drawEndMs(atMs), action);
  }

  /**
   * Returns a random end time for a fault. Most faults end before the voters would declare a host
   * failed, but some last several times as long.
   */
  #drawEndMs(startMs: number): number {
    return Math.min(this.#healedMs, startMs + 100 + 16_000 * this.#sim.random.unit() ** 3);
  }
}
