// Repeats other people's experiments on failure detectors in the simulator, so that ours is also
// judged on scenes that we didn't invent:
//
// - Dadgar, Phillips and Currey, "Lifeguard" (2018): Threshold and Interval.
// - Suresh et al., "Stable and Consistent Membership at Scale with Rapid" (2018), section 7.
// - The metrics of Chen, Toueg and Aguilera (2002), on a path like that of Hayashibara et al. (2004).
//
// A host is "down" in a list while it isn't reachable there, because that is what programs act on.
// A scene is plain data, and all figures are computed from a record of who listed whom. So any other
// implementation can play the same scenes. Datagrams cost no CPU time here: see `overload` for that.

import { Random } from '../../src/base/pure/random.ts';
import type { ProfileName } from '../../src/base/pure/timings.ts';
import { GossipCluster } from '../../test/simulator/membership/cluster.ts';
import { median } from '../../test/simulator/membership/figures.ts';
import { range, Simulation } from '../../test/simulator/scenes/simulation.ts';
import type { Host } from '../../test/simulator/world/host.ts';
import { seedOf, World } from '../../test/simulator/world/world.ts';
import { rounded } from './say.ts';

/** The first hosts are seeds, and voters if there are leases. Scenes leave them healthy. */
const VOTERS = 5;
const WARM_UP_MS = 8000;
const HOUR_MS = 3_600_000;
/** `--write` reloads at most this often. */
const RELOAD_GAP_MS = 1000;

/** One way: `minMs`, plus a Pareto tail with this scale and shape, up to `maxMs` in all. */
interface Path {
  readonly minMs: number;
  readonly scaleMs: number;
  readonly shape: number;
  readonly maxMs: number;
  readonly loss: number;
}

export type Change = { readonly atMs: number; readonly hosts: readonly number[] } & (
  | { readonly kind: 'crash' | 'start' }
  /** `pause` stops the process. `hold` keeps back its packets both ways, while its timers run. */
  | { readonly kind: 'pause' | 'hold'; readonly forMs: number }
  /** From `hosts` to `to`. */
  | { readonly kind: 'loss'; readonly to: readonly number[]; readonly share: number }
);

interface Scene {
  readonly seed: number;
  readonly count: number;
  readonly profile: ProfileName;
  /** Host i is in site i % sites. */
  readonly sites: number;
  readonly withinSite: Path;
  readonly betweenSites: Path;
  /** The agents start at time 0, and know only the seeds. Otherwise they are long acquainted. */
  readonly isCold: boolean;
  /** In the order of time. */
  readonly changes: readonly Change[];
  readonly endMs: number;
  readonly warmUpMs?: number;
}

/** `by` now lists `of` as up or down. If they are the same, `isUp` says that it trusts its list. */
type Entry = readonly [atMs: number, by: number, of: number, isUp: boolean];

export interface Outcome {
  readonly entries: readonly Entry[];
  readonly datagrams: number;
  /** The hosts that lost a lease, once for each time. */
  readonly fenced: readonly number[];
}

export interface Player {
  readonly name: string;
  readonly hostsMax: number;
  play(scene: Scene): Outcome;
}

const LAN: Path = { minMs: 0.1, scaleMs: 1, shape: 3, maxMs: 20, loss: 0 };
/** A round trip of 283 ms on average, and 270 ms at best. */
const OCEAN: Path = { minMs: 135, scaleMs: 6, shape: 1.8, maxMs: 580, loss: 0 };
const BAD_WAN: Path = { minMs: 40, scaleMs: 30, shape: 1.2, maxMs: 5000, loss: 0.02 };

// ── The experiments ──

type Figures = Record<string, number>;
interface Experiment {
  readonly name: string;
  run(player: Player, seed: number): Figures;
}

const EXPERIMENTS: readonly Experiment[] = [
  ...(['pause', 'hold'] as const).flatMap((kind) => [threshold(kind), interval(kind)]),
  bootstrap(),
  ...[1000, 100].flatMap((count) => [tenCrash(count), flipFlop(count), lossy(count)]),
  crashBesideLossy(),
  ...[0, 0.2].map(deaf),
  blackHole(),
  tenCrash(51),
  ...(['lan', 'wan'] as const).flatMap((profile) => [
    quality('2 hosts, an ocean', { profile, count: 2, sites: 2, betweenSites: OCEAN }, 4),
    quality('2 x 3 hosts, bad path', { profile, count: 6, sites: 2, betweenSites: BAD_WAN }, 1),
    quality('3 x 2 hosts, bad paths', { profile, count: 6, sites: 3, betweenSites: BAD_WAN }, 1),
  ]),
];

/** Lifeguard: C of 128 hosts are blocked once, for D ms. The paper has nine values of C. */
function threshold(kind: 'pause' | 'hold'): Experiment {
  return {
    name: `Lifeguard Threshold, ${kind}`,
    run(player, seed) {
      const grid = product([4, 32], [512, 2048, 8192, 32_768]);
      const runs = thinned(grid, player).map(([c, forMs], i) => {
        const scene = lan(Math.min(128, player.hostsMax), 100 * seed + i, forMs! + 10_000);
        const hosts = pick(scene, c!);
        return analyze(
          player,
          { ...scene, changes: [{ atMs: 0, kind, hosts, forMs: forMs! }] },
          hosts,
        );
      });
      const firstMs = runs.flatMap((run) => run.firstMs);
      const allMs = runs.flatMap((run) => run.allMs);
      return {
        ...falsePositives(runs),
        'first detection, median s': median(firstMs) / 1000,
        'all know, median s': median(allMs) / 1000,
        'all know, worst s': Math.max(...allMs) / 1000,
      };
    },
  };
}

/** Lifeguard: the same again and again, with I ms in between. The paper has eight values of I. */
function interval(kind: 'pause' | 'hold'): Experiment {
  return {
    name: `Lifeguard Interval, ${kind}`,
    run(player, seed) {
      const grid = [4, 32].flatMap((c) => [
        [c, 512, 4],
        [c, 2048, 1024],
        [c, 16_384, 4],
      ]);
      const runs = thinned(grid, player).map(([c, forMs, gapMs], i) =>
        intervalRun(player, 100 * seed + i, kind, c!, forMs!, gapMs!),
      );
      return {
        ...falsePositives(runs),
        'times a list drops a blocked host': mean(runs.map((run) => run.dropsPerSick)),
        'reloads per minute': mean(runs.map((run) => run.reloads / run.minutes)),
        'datagrams/s': mean(runs.map((run) => run.datagramRate)),
      };
    },
  };
}

function intervalRun(
  player: Player,
  seed: number,
  kind: 'pause' | 'hold',
  c: number,
  forMs: number,
  gapMs: number,
): Analysis {
  const periods = Math.ceil(60_000 / (forMs + gapMs));
  const scene = lan(Math.min(128, player.hostsMax), seed, periods * (forMs + gapMs));
  const hosts = pick(scene, c);
  const changes = range(0, periods).map((i) => ({ atMs: i * (forMs + gapMs), kind, hosts, forMs }));
  return analyze(player, { ...scene, changes }, hosts);
}

/** Rapid, figure 6 and table 1. */
function bootstrap(): Experiment {
  return {
    name: 'Rapid bootstrap, 1000',
    run(player, seed) {
      if (player.hostsMax < 1000) return {};
      const run = analyze(player, { ...lan(1000, seed, 15_000), isCold: true }, []);
      return { 'all complete, s': run.lastChangeMs / 1000, 'list sizes': run.sizes };
    },
  };
}

/** Rapid, figure 8. With 51 hosts, this is figure 13: a balancer loses ten of its 50 servers. */
function tenCrash(count: number): Experiment {
  return {
    name: `Rapid, 10 of ${count} crash`,
    run(player, seed) {
      if (player.hostsMax < count) return {};
      const scene = lan(count, seed, 25_000);
      const hosts = pick(scene, 10);
      const run = analyze(
        player,
        { ...scene, changes: [{ atMs: 0, kind: 'crash', hosts }] },
        hosts,
      );
      return {
        ...falsePositives([run]),
        'every list is right, s': run.lastChangeMs / 1000,
        'list sizes': run.sizes,
        reloads: run.reloads,
      };
    },
  };
}

/** Rapid, figure 9: 1 % of the hosts receive nothing for 20 s, then everything for 20 s. */
function flipFlop(count: number): Experiment {
  return sickHosts('one-way flip-flop', count, count > 100 ? 40_000 : 80_000, (hosts, all) =>
    range(0, count > 100 ? 2 : 4).map((i) => ({
      atMs: 20_000 * i,
      kind: 'loss',
      hosts: all,
      to: hosts,
      share: 1 - (i % 2),
    })),
  );
}

/** Rapid, figure 10: 1 % of the hosts lose 80 % of what they send. */
function lossy(count: number): Experiment {
  return sickHosts('80 % loss', count, count > 100 ? 20_000 : 60_000, (hosts, all) => [
    { atMs: 0, kind: 'loss', hosts, to: all, share: 0.8 },
  ]);
}

/** Not in the paper: what such a host does to the detection of an ordinary crash. */
function crashBesideLossy(): Experiment {
  return {
    name: 'A crash, beside 80 % loss on 1 of 50',
    run(player, seed) {
      const timesMs = range(0, player.hostsMax < 1000 ? 1 : 5).map((trial) => {
        const scene = lan(50, 100 * seed + trial, 45_000);
        const [victim, sick] = pick(scene, 2) as [number, number];
        const changes: Change[] = [
          { atMs: 0, kind: 'loss', hosts: [sick], to: range(0, 50), share: 0.8 },
          { atMs: 30_000, kind: 'crash', hosts: [victim] },
        ];
        return Math.max(
          ...analyze(player, { ...scene, changes }, [victim, sick]).writtenMs(victim),
        );
      });
      return { 'every file is right, median s': (median(timesMs) - 30_000) / 1000 };
    },
  };
}

/** One half of the flip-flop in a small fleet, where all keep hearing the host that can only send. */
function deaf(loss: number): Experiment {
  return {
    name: `1 of 16 turns deaf, at ${100 * loss} % loss`,
    run(player, seed) {
      if (player.hostsMax < 1000) return {};
      const timesMs = range(0, 7).map((trial) => {
        const scene = { ...lan(16, 100 * seed + trial, 100_000), withinSite: { ...LAN, loss } };
        const changes: Change[] = [
          { atMs: 40_000, kind: 'loss', hosts: range(0, 16), to: [15], share: 1 },
        ];
        return (analyze(player, { ...scene, changes }, [15]).allMs[0] ?? Infinity) - 40_000;
      });
      return {
        'all know, median s': median(timesMs) / 1000,
        'all know, worst s': Math.max(...timesMs) / 1000,
      };
    },
  };
}

function sickHosts(
  what: string,
  count: number,
  endMs: number,
  changesOf: (sick: number[], all: number[]) => Change[],
  sickCount = Math.ceil(count / 100),
): Experiment {
  return {
    name: `Rapid, ${what} on ${sickCount} of ${count}`,
    run(player, seed) {
      if (player.hostsMax < count) return {};
      const scene = lan(count, seed, endMs);
      const hosts = pick(scene, sickCount);
      const run = analyze(player, { ...scene, changes: changesOf(hosts, range(0, count)) }, hosts);
      return {
        ...falsePositives([run]),
        'list sizes': run.sizes,
        'drops per sick host and minute': run.dropsPerSick / run.minutes,
        'sick hosts are listed, % of the time': 100 * run.listedShare,
        'their fences per minute': run.sickFences / sickCount / run.minutes,
        'reloads per minute': run.reloads / run.minutes,
        'datagrams/s': run.datagramRate,
      };
    },
  };
}

/** Rapid, figure 12: all packets between two hosts vanish. The paper doesn't give the size. */
function blackHole(): Experiment {
  return {
    name: 'Rapid, black hole between 2 of 16',
    run(player, seed) {
      const scene = lan(16, seed, HOUR_MS / (player.hostsMax < 1000 ? 20 : 2));
      const hosts = pick(scene, 2);
      const changes = [{ atMs: 0, kind: 'loss', hosts, to: hosts, share: 1 } as const];
      const run = analyze(player, { ...scene, changes }, []);
      return { 'FP per hour': (60 * run.falseCount) / run.minutes };
    },
  };
}

/**
 * Detection time against mistake rate. Each pair of sites has a burst of loss every 30 s, which is
 * 25 times as often as between Japan and Switzerland. As there, six in a hundred last over 3.5 s,
 * and the longest 113 s. The yardstick is a perfect timeout that is as quick as the detector.
 */
function quality(what: string, setup: Partial<Scene>, hours: number): Experiment {
  return {
    name: `Chen's metrics, ${what}, ${setup.profile}`,
    run(player, seed) {
      if (player.hostsMax < 1000) return {};
      const scene = { ...lan(0, seed, hours * HOUR_MS), ...setup };
      const { count, sites } = scene;
      const detectionsMs = range(0, 15).flatMap((trial) => {
        const [atMs, hosts] = [60_000 + 97 * trial, [count - 1]];
        const changes = [{ atMs, kind: 'crash', hosts } as const];
        const trialScene = { ...scene, seed: 100 * seed + trial, changes, endMs: atMs + 70_000 };
        return analyze(player, trialScene, hosts).eachMs.map((ms) => ms - atMs);
      });
      const random = new Random(seed);
      const inSite = (site: number) => range(0, count).filter((host) => host % sites === site);
      const changes: Change[] = [];
      let longBursts = 0;
      for (const [a, b] of product(range(0, sites), range(0, sites)).filter(([a, b]) => a! < b!)) {
        const gapMs = () => -Math.log(1 - random.unit()) * 30_000;
        for (let atMs = gapMs(); atMs < scene.endMs - 200_000; atMs += gapMs()) {
          const forMs = Math.min(113_000, 100 / (1 - random.unit()) ** (1 / 0.79));
          for (const [hosts, to] of [
            [a, b],
            [b, a],
          ].map((pair) => pair.map((site) => inSite(site!))))
            for (const [ms, share] of [
              [atMs, 1],
              [atMs + forMs, 0],
            ] as const)
              changes.push({ atMs: ms, kind: 'loss', hosts: hosts!, to: to!, share });
          atMs += forMs;
          if (forMs > mean(detectionsMs)) longBursts += 2 * (count / sites) ** 2;
        }
      }
      const run = analyze(
        player,
        { ...scene, changes: changes.sort((a, b) => a.atMs - b.atMs) },
        [],
      );
      return {
        'detection time, mean s': mean(detectionsMs) / 1000,
        'mistakes per pair and hour': run.falseCount / hours / (count * (count - 1)),
        '  of a perfect timeout': longBursts / hours / (count * (count - 1)),
        'mistake duration, mean s': run.falseMs / Math.max(1, run.falseCount) / 1000,
      };
    },
  };
}

export function lan(count: number, seed: number, endMs: number): Scene {
  const paths = { sites: 1, withinSite: LAN, betweenSites: LAN };
  return { seed, count, profile: 'lan', ...paths, isCold: false, changes: [], endMs };
}

export function pick({ seed, count }: Scene, howMany: number): number[] {
  return new Random(seed).sample(range(VOTERS, count), howMany);
}

/** Hosts with leases are slow to simulate, so they get every third point of a grid. */
function thinned<Point>(grid: Point[], { hostsMax }: Player): Point[] {
  return hostsMax < 128 ? grid.filter((_, i) => i % 3 === 2) : grid;
}

function product(...axes: number[][]): number[][] {
  return axes.reduce<number[][]>(
    (all, axis) => all.flatMap((p) => axis.map((x) => [...p, x])),
    [[]],
  );
}

function falsePositives(runs: readonly Analysis[]): Figures {
  const total = (key: keyof Analysis) => sum(runs.map((run) => run[key] as number));
  return {
    FP: total('falseCount'),
    'FP-': total('falseAtHealthy'),
    'FP that --write acts on': total('falseWritten'),
    'fences of healthy hosts': total('healthyFences'),
  };
}

// ── From a record to figures ──

type Analysis = ReturnType<typeof analyze>;

export function analyze(player: Player, scene: Scene, sickHosts: readonly number[]) {
  const { count, isCold, endMs } = scene;
  const { entries, datagrams, fenced } = player.play(scene);
  const sick = new Set(sickHosts);
  const healthy = range(0, count).filter((host) => !sick.has(host));
  const lists = range(0, count).map(() => new List(count, isCold));
  const tally = { falseCount: 0, falseAtHealthy: 0, falseMs: 0, lastChangeMs: 0 };
  const sizes = new Set<number>();
  /** For each sick host, when each healthy one first dropped it. */
  const droppedMs = new Map(sickHosts.map((host) => [host, new Map<number, number>()]));
  let [drops, sickDownMs, sampleAtMs] = [0, 0, 0];

  for (const [atMs, by, of, isUp] of [...entries, [endMs, 0, 0, true] as const]) {
    // As in Rapid, every process reports the size of its list once a second.
    for (; sampleAtMs <= atMs; sampleAtMs += 1000)
      for (const host of healthy) sizes.add(lists[host]!.size);
    if (!lists[by]!.apply(atMs, by === of ? null : of, isUp)) continue;
    const downMs = isUp ? atMs - endMs : endMs - atMs;
    if (!sick.has(by)) tally.lastChangeMs = atMs;
    if (!sick.has(of)) {
      tally.falseCount += Number(!isUp);
      tally.falseAtHealthy += Number(!isUp && !sick.has(by));
      tally.falseMs += downMs;
    } else if (!sick.has(by)) {
      drops += Number(!isUp);
      sickDownMs += downMs;
      if (!isUp && !droppedMs.get(of)!.has(by)) droppedMs.get(of)!.set(by, atMs);
    }
  }

  const reloads = lists.map((list) => list.finish());
  const timesMs = [...droppedMs.values()].map((times) => [...times.values()]);
  const pairs = healthy.length * sick.size;
  return {
    ...tally,
    falseWritten: lists.flatMap(({ removed }) => removed).filter(({ of }) => !sick.has(of)).length,
    /** When each healthy host's file last lost this one, or infinity. */
    writtenMs: (host: number) =>
      healthy.map((by) => lists[by]!.removed.findLast(({ of }) => of === host)?.atMs ?? Infinity),
    healthyFences: fenced.filter((host) => !sick.has(host)).length,
    sickFences: fenced.filter((host) => sick.has(host)).length,
    eachMs: timesMs.flat(),
    firstMs: timesMs.flatMap((times) => times.slice(0, 1)),
    allMs: timesMs.filter(({ length }) => length === healthy.length).map((times) => times.at(-1)!),
    sizes: sizes.size,
    dropsPerSick: drops / pairs,
    listedShare: 1 - sickDownMs / pairs / endMs,
    reloads: mean(healthy.map((host) => reloads[host]!)),
    minutes: endMs / 60_000,
    datagramRate: datagrams / count / (endMs / 1000),
  };
}

/** One host's list, and the file that `--write` would make of it. */
class List {
  size: number;
  /** Every host that the file has lost. */
  readonly removed: { readonly of: number; readonly atMs: number }[] = [];
  readonly #isUp: Uint8Array;
  /** The hosts whose state in the list may differ from that in the file. */
  readonly #pending = new Set<number>();
  readonly #inFile: Uint8Array;
  #isTrusted = true;
  #reloads = 0;
  #freeAtMs = 0;

  constructor(count: number, isCold: boolean) {
    this.size = isCold ? 1 : count;
    this.#isUp = new Uint8Array(count).fill(Number(!isCold));
    this.#inFile = this.#isUp.slice();
  }

  /** Returns whether the list has changed. */
  apply(atMs: number, of: number | null, isUp: boolean): boolean {
    if (this.#freeAtMs <= atMs) this.#write(this.#freeAtMs);
    const isChange = of !== null && this.#isUp[of] !== Number(isUp);
    if (of === null) this.#isTrusted = isUp;
    else if (isChange) {
      this.#isUp[of] = Number(isUp);
      this.size += isUp ? 1 : -1;
      this.#pending.add(of);
    }
    if (this.#freeAtMs <= atMs) this.#write(atMs);
    return isChange;
  }

  /** Returns the number of reloads. */
  finish(): number {
    this.#write(this.#freeAtMs);
    return this.#reloads;
  }

  #write(atMs: number): void {
    let hasChanged = false;
    for (const of of this.#pending) {
      const isUp = this.#isUp[of]!;
      if (isUp === 0 && !this.#isTrusted) continue;
      this.#pending.delete(of);
      if (isUp === this.#inFile[of]) continue;
      this.#inFile[of] = isUp;
      if (isUp === 0) this.removed.push({ of, atMs });
      hasChanged = true;
    }
    if (!hasChanged) return;
    this.#reloads += 1;
    this.#freeAtMs = atMs + RELOAD_GAP_MS;
  }
}

// ── Playing a scene ──

interface Stage {
  runUntil(ms: number): void;
  crash(host: number): void;
  start?(host: number): void;
  pause(host: number, forMs: number): void;
}

/** The network of a scene, and the record. Times count from the end of the warm-up. */
class Production {
  readonly entries: Entry[] = [];
  readonly fenced: number[] = [];
  datagrams = 0;
  readonly #scene: Scene;
  readonly #random: Random;
  readonly #nowMs: () => number;
  readonly #loss: Float32Array;
  readonly #heldUntilMs: Float64Array;
  readonly #isTrusted: boolean[];
  #startMs = Number.POSITIVE_INFINITY;

  constructor(scene: Scene, nowMs: () => number) {
    this.#scene = scene;
    this.#random = new Random(scene.seed);
    this.#nowMs = nowMs;
    this.#loss = new Float32Array(scene.count ** 2);
    this.#heldUntilMs = new Float64Array(scene.count);
    this.#isTrusted = range(0, scene.count).map(() => true);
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

  record(by: number, of: number, isUp: boolean): void {
    const atMs = this.#nowMs() - this.#startMs;
    if (atMs < 0 || (by === of && this.#isTrusted[by] === isUp)) return;
    if (by === of) this.#isTrusted[by] = isUp;
    this.entries.push([atMs, by, of, isUp]);
  }

  perform(stage: Stage): Outcome {
    const { count, isCold, changes, endMs, warmUpMs = WARM_UP_MS } = this.#scene;
    const startMs = isCold ? 0 : warmUpMs;
    if (!isCold) stage.runUntil(startMs);
    this.#startMs = startMs;
    this.datagrams = 0;
    this.fenced.length = 0;
    for (const change of changes) {
      const atMs = startMs + change.atMs;
      stage.runUntil(atMs);
      for (const host of change.hosts) {
        if (change.kind === 'crash') stage.crash(host);
        else if (change.kind === 'start') stage.start?.(host);
        else if (change.kind === 'loss')
          for (const to of change.to) this.#loss[host * count + to] = change.share;
        else if (change.kind === 'pause') stage.pause(host, change.forMs);
        else if (change.kind === 'hold') this.#heldUntilMs[host] = atMs + change.forMs;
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
    const production = new Production(scene, () => cluster.nowMs);
    const numbers = new Map(cluster.hosts.map(({ address, number }) => [address, number]));
    const isLive = (member: { readonly isLive: boolean }) => member.isLive;
    cluster.network.script = (from, to) => production.travelMs(from, to);
    cluster.onStep = ({ number, side, list }, changed) => {
      // A step changes both at once, so the list must not be written in between.
      if (side !== 'majority') production.record(number, number, false);
      for (const { info } of changed) {
        const [of, isUp] = [numbers.get(info.address)!, list.named(info.name).some(isLive)];
        if (of !== number) production.record(number, of, isUp);
      }
      if (side === 'majority') production.record(number, number, true);
    };
    return production.perform({
      runUntil: (ms) => cluster.run(ms - cluster.nowMs),
      crash: (host) => cluster.crash(cluster.host(host)),
      start: (host) => cluster.start(host),
      pause: (host, forMs) => cluster.stall(cluster.host(host), forMs),
    });
  },
};

const WITH_LEASES: Player = {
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
    const production = new Production(scene, () => world.nowMs);
    const sim = new Simulation(world, count, Number.POSITIVE_INFINITY);
    const recordSide = ({ index, process }: Host) =>
      production.record(index, index, process?.node.side === 'majority');
    // The checkers would take much of the time.
    world.stepped = (host) => {
      if (host.process?.node.side !== 'majority') recordSide(host);
      else world.scheduler.schedule(0, () => recordSide(host));
    };
    world.lateMs = (random) => random.between(0, 1.5);
    world.maxVoters = VOTERS;
    world.links.extraMs = (from, to) => production.travelMs(from, to);
    world.watcher = {
      onEvent({ index, name, process, clock }, event) {
        if (event.type === 'fenced') production.fenced.push(index);
        if (!event.type.startsWith('member-') || !('member' in event) || event.member === name)
          return;
        const row = process?.node.member(event.member, clock.nowMs());
        production.record(index, Number(event.member.slice(1)) - 1, row?.isReachable === true);
      },
    };
    const voters = Math.min(count, VOTERS);
    sim.bootstrapped(voters, () => ({ seeds: ['n1', 'n2'].map(seedOf) }));
    return production.perform({
      runUntil(ms) {
        // The world's clock only moves from one event to the next.
        sim.at(ms, () => {});
        world.run(ms);
        if (world.violation !== null) throw new Error(JSON.stringify(world.violation));
      },
      crash: (host) => sim.host(host).losePower(),
      pause(host, forMs) {
        sim.host(host).pause();
        sim.at(world.nowMs + forMs, () => sim.host(host).resume());
      },
    });
  },
};

// ── The table ──

export function simulatedPapers(
  experiments = EXPERIMENTS,
  players = [GOSSIP_ONLY, WITH_LEASES],
  seed = 1,
): void {
  const row = (label: string, cells: readonly string[]) =>
    process.stdout.write(`${label.padEnd(56)}${cells.map((cell) => cell.padStart(14)).join('')}\n`);
  for (const experiment of experiments) {
    const results = players.map((player) => experiment.run(player, seed));
    row(
      experiment.name,
      players.map(({ name }) => name),
    );
    for (const label of new Set(results.flatMap(Object.keys)))
      row(
        `  ${label}`,
        results.map((figures) => (label in figures ? rounded(figures[label]!) : '-')),
      );
  }
}

function sum(values: readonly number[]): number {
  return values.reduce((a, b) => a + b, 0);
}

function mean(values: readonly number[]): number {
  return sum(values) / values.length;
}
