// Plays a scene in either simulator: the member list alone, or whole agents with leases.

import { Random } from '../../../src/base/pure/random.ts';
import { isUnstable } from '../../../src/membership/index.ts';
import { GossipCluster } from '../../../test/simulator/membership/cluster.ts';
import { Simulation } from '../../../test/simulator/scenes/simulation.ts';
import type { Host } from '../../../test/simulator/world/host.ts';
import { seedOf, World } from '../../../test/simulator/world/world.ts';
import { type Entry, type Outcome, type Player, type Scene, VOTERS } from './scene.ts';

interface Stage {
  runUntil(ms: number): void;
  crash(host: number): void;
  start(host: number): void;
  pause(host: number, forMs: number): void;
}

/** The network of a scene, and the record. Times count from the end of the warm-up. */
class Recording {
  readonly entries: Entry[] = [];
  readonly fenced: number[] = [];
  datagrams = 0;
  readonly #scene: Scene;
  readonly #random: Random;
  readonly #nowMs: () => number;
  readonly #loss: Float32Array;
  readonly #heldUntilMs: Float64Array;
  /** Hosts report on themselves after every step, so we only record what has changed. */
  readonly #ownEntries = new Map<number, Omit<Entry, 'atMs'>>();
  #startMs = Number.POSITIVE_INFINITY;

  constructor(scene: Scene, nowMs: () => number) {
    this.#scene = scene;
    this.#random = new Random(scene.seed);
    this.#nowMs = nowMs;
    this.#loss = new Float32Array(scene.count ** 2);
    this.#heldUntilMs = new Float64Array(scene.count);
  }

  /** Null if the packet is lost. */
  travelMs(from: number, to: number): number | null {
    const { count, sites, withinSite, betweenSites } = this.#scene;
    const path = from % sites === to % sites ? withinSite : betweenSites;
    const random = this.#random;
    this.datagrams += 1;
    if (random.chance(Math.max(path.loss, this.#loss[from * count + to]!))) return null;
    const tailMs = path.scaleMs * ((1 - random.unit()) ** (-1 / path.shape) - 1);
    const nowMs = this.#nowMs();
    const leavesAtMs = Math.max(nowMs, this.#heldUntilMs[from]!);
    const arrivesAtMs = leavesAtMs + Math.min(path.minMs + tailMs, path.maxMs);
    return Math.max(arrivesAtMs, this.#heldUntilMs[to]!) - nowMs;
  }

  record(entry: Omit<Entry, 'atMs'>): void {
    const atMs = this.#nowMs() - this.#startMs;
    if (atMs < 0) return;
    if (entry.by === entry.of) {
      const last = this.#ownEntries.get(entry.by);
      if (last?.isUp === entry.isUp && last.isUnstable === entry.isUnstable) return;
      this.#ownEntries.set(entry.by, entry);
    }
    this.entries.push({ ...entry, atMs });
  }

  perform(stage: Stage): Outcome {
    const { count, isCold, changes, endMs, warmUpMs } = this.#scene;
    const startMs = isCold ? 0 : warmUpMs;
    if (!isCold) stage.runUntil(startMs);
    this.#startMs = startMs;
    this.datagrams = 0;
    this.fenced.length = 0;
    for (const change of changes.toSorted((a, b) => a.atMs - b.atMs)) {
      const atMs = startMs + change.atMs;
      stage.runUntil(atMs);
      for (const host of change.hosts) {
        if (change.kind === 'crash') {
          stage.crash(host);
        } else if (change.kind === 'start') {
          stage.start(host);
        } else if (change.kind === 'loss') {
          for (const to of change.to) this.#loss[host * count + to] = change.share;
        } else if (change.kind === 'pause') {
          stage.pause(host, change.forMs);
        } else if (change.kind === 'hold') {
          this.#heldUntilMs[host] = atMs + change.forMs;
        }
      }
    }
    stage.runUntil(startMs + endMs);
    return this;
  }
}

export const GOSSIP_ONLY: Player = {
  name: 'gossip-only',
  hostsMax: 1000,
  play(scene) {
    const { count, seed, profile, isCold } = scene;
    const cluster = new GossipCluster(count, {
      seed,
      profile,
      start: isCold ? 'cold' : 'converged',
    });
    const recording = new Recording(scene, () => cluster.nowMs);
    const numbers = new Map(cluster.hosts.map(({ address, number }) => [address, number]));
    cluster.network.script = (from, to) => recording.travelMs(from, to);
    cluster.onStep = ({ number: by, self, side, list }, changed) => {
      recording.record({ by, of: by, isUp: side === 'majority', isUnstable: isUnstable(self) });
      for (const member of changed) {
        const of = numbers.get(member.info.address)!;
        const shown = list.named(member.info.name).findLast(({ isLive }) => isLive) ?? member;
        if (of !== by) {
          recording.record({ by, of, isUp: shown.isLive, isUnstable: isUnstable(shown) });
        }
      }
    };
    return recording.perform({
      runUntil: (ms) => cluster.run(ms - cluster.nowMs),
      crash: (host) => cluster.crash(cluster.host(host)),
      start: (host) => cluster.start(host),
      pause: (host, forMs) => cluster.stall(cluster.host(host), forMs),
    });
  },
};

export const WITH_LEASES: Player = {
  name: 'with leases',
  hostsMax: 100,
  play(scene) {
    const { count, seed, profile } = scene;
    const latency = { fromMs: 0, toMs: 0 };
    const world = new World({
      seed,
      profile,
      latency,
      hasWorkloads: false,
      rules: 'few',
      pollMs: 10_000,
    });
    const recording = new Recording(scene, () => world.nowMs);
    const sim = new Simulation(world, count, Number.POSITIVE_INFINITY);
    const unstable = new Set<Host>();
    const recordSelf = (host: Host): void => {
      const isUp = host.process?.node.side === 'majority';
      recording.record({ by: host.index, of: host.index, isUp, isUnstable: unstable.has(host) });
    };
    // This replaces the checkers, which would take much of the time.
    world.stepped = recordSelf;
    world.drawTimerDelayMs = (random) => random.between(0, 1.5);
    world.maxVoters = VOTERS;
    world.links.extraDelayMs = (from, to) => recording.travelMs(from, to);
    world.watcher = {
      onEvent(host, event) {
        if (event.type === 'fenced') recording.fenced.push(host.index);
        if (!event.type.startsWith('member-') || !('member' in event)) return;
        const row = host.process?.node.member(event.member, host.clock.nowMs());
        const { isReachable = false, isUnstable = false } = row ?? {};
        const of = Number(event.member.slice(1)) - 1;
        recordSelf(host);
        if (of !== host.index) {
          recording.record({ by: host.index, of, isUp: isReachable, isUnstable });
        } else if (isUnstable) {
          unstable.add(host);
        } else {
          unstable.delete(host);
        }
      },
    };
    const voters = Math.min(count, VOTERS);
    sim.startExistingCluster(voters, () => ({ seeds: ['n1', 'n2'].map(seedOf) }));
    return recording.perform({
      runUntil(ms) {
        // The world's clock only moves from one event to the next.
        sim.at(ms, () => {});
        world.run(ms);
        if (world.violation !== null) throw new Error(JSON.stringify(world.violation));
      },
      crash: (host) => sim.host(host).losePower(),
      start: (host) => sim.host(host).start(),
      pause(host, forMs) {
        sim.host(host).pause();
        sim.at(world.nowMs + forMs, () => sim.host(host).resume());
      },
    });
  },
};
