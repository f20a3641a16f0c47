// The experiments of the papers. index.ts names them, and says where we only approximate.

import { Random } from '../../../src/base/pure/random.ts';
import { median } from '../../../test/simulator/membership/figures.ts';
import { range } from '../../../test/simulator/scenes/simulation.ts';
import { type Analysis, analyze, falsePositives, mean } from './analysis.ts';
import {
  type Change,
  type Experiment,
  LAN,
  lan,
  lossBothWays,
  type Path,
  type Player,
  pick,
  type Scene,
} from './scene.ts';

const HOUR_MS = 3_600_000;
/** A round trip of 283 ms on average, and 270 ms at best. */
const OCEAN: Path = { minMs: 135, scaleMs: 6, shape: 1.8, maxMs: 580, loss: 0 };
const BAD_WAN: Path = { minMs: 40, scaleMs: 30, shape: 1.2, maxMs: 5000, loss: 0.02 };

export const PUBLISHED: readonly Experiment[] = [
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
    hostsMin: 100,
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
    hostsMin: 100,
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
    hostsMin: 1000,
    run(player, seed) {
      const run = analyze(player, { ...lan(1000, seed, 15_000), isCold: true }, []);
      return { 'all complete, s': run.lastChangeMs / 1000, 'list sizes': run.sizes };
    },
  };
}

/** Rapid, figure 8. With 51 hosts, this is figure 13: a balancer loses ten of its 50 servers. */
function tenCrash(count: number): Experiment {
  return {
    name: `Rapid, 10 of ${count} crash`,
    hostsMin: count,
    run(player, seed) {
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
  return sickHosts('80 % loss', count, 60_000, (hosts, all) => [
    { atMs: 0, kind: 'loss', hosts, to: all, share: 0.8 },
  ]);
}

/** Not in the paper: what such a host does to the detection of an ordinary crash. */
function crashBesideLossy(): Experiment {
  return {
    name: 'A crash, beside 80 % loss on 1 of 50',
    hostsMin: 50,
    run(player, seed) {
      const timesMs = range(0, player.hostsMax < 1000 ? 1 : 5).map((trial) => {
        const scene = lan(50, 100 * seed + trial, 45_000);
        const [victim, sick] = pick(scene, 2) as [number, number];
        const changes: Change[] = [
          { atMs: 0, kind: 'loss', hosts: [sick], to: range(0, 50), share: 0.8 },
          { atMs: 30_000, kind: 'crash', hosts: [victim] },
        ];
        return analyze(player, { ...scene, changes }, [victim, sick]).outOfFilesAtMs(victim);
      });
      return { 'every file is right, median s': (median(timesMs) - 30_000) / 1000 };
    },
  };
}

/** Half of the flip-flop in a small fleet, where all keep hearing the host that can only send. */
function deaf(loss: number): Experiment {
  return {
    name: `1 of 16 turns deaf, at ${100 * loss} % loss`,
    hostsMin: 16,
    isLong: true,
    run(player, seed) {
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
    hostsMin: count,
    run(player, seed) {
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
    hostsMin: 16,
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
    hostsMin: 6,
    isLong: true,
    run(player, seed) {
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
          changes.push(...lossBothWays(inSite(a!), inSite(b!), 1, { atMs, forMs }));
          atMs += forMs;
          if (forMs > mean(detectionsMs)) longBursts += 2 * (count / sites) ** 2;
        }
      }
      const run = analyze(player, { ...scene, changes }, []);
      return {
        'detection time, mean s': mean(detectionsMs) / 1000,
        'mistakes per pair and hour': run.falseCount / hours / (count * (count - 1)),
        '  of a perfect timeout': longBursts / hours / (count * (count - 1)),
        'mistake duration, mean s': run.falseMs / Math.max(1, run.falseCount) / 1000,
        'hosts named unstable': run.healthyNamed,
        'reloads per hour': run.reloads / hours,
      };
    },
  };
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
