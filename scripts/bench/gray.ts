// Hosts that are neither dead nor healthy. Each scene is sick for three minutes, and then well for
// two. A "file" is what `members --write` would keep on a healthy host.

import { median } from '../../test/simulator/membership/figures.ts';
import { range } from '../../test/simulator/scenes/simulation.ts';
import {
  analyze,
  type Change,
  GOSSIP_ONLY,
  lan,
  type Outcome,
  type Player,
  pick,
} from './papers.ts';

const SICK_MS = 180_000;
const END_MS = 300_000;

interface GrayScene {
  /** How many hosts are sick, in a fleet of this size. */
  readonly sick: (count: number) => number;
  readonly changes: (sick: number[], all: number[]) => Change[];
}

const one = () => 1;
const none = () => 0;

function loss(hosts: number[], to: number[], share: number, atMs = 0, forMs = SICK_MS): Change[] {
  return [
    { atMs, kind: 'loss', hosts, to, share },
    { atMs: atMs + forMs, kind: 'loss', hosts, to, share: 0 },
  ];
}

function bothWays(a: number[], b: number[], share: number, atMs = 0, forMs = SICK_MS): Change[] {
  return [...loss(a, b, share, atMs, forMs), ...loss(b, a, share, atMs, forMs)];
}

function every(periodMs: number, changesAt: (atMs: number) => Change[]): Change[] {
  return range(0, Math.ceil(SICK_MS / periodMs)).flatMap((i) => changesAt(i * periodMs));
}

const others = (all: number[], some: number[]) => all.filter((host) => !some.includes(host));
const sends = (share: number, sick: GrayScene['sick'] = one): GrayScene => ({
  sick,
  changes: (hosts, all) => loss(hosts, all, share),
});
const everywhere = (share: number): GrayScene => ({
  sick: none,
  changes: (_, all) => loss(all, all, share),
});
const rack = (share: number): GrayScene => ({
  sick: (count) => Math.max(3, count / 10),
  changes: (hosts, all) => bothWays(hosts, others(all, hosts), share),
});

const GRAY_SCENES: Readonly<Record<string, GrayScene>> = {
  calm: { sick: none, changes: () => [] },
  out10: sends(0.1),
  out15: sends(0.15),
  out20: sends(0.2),
  out30: sends(0.3),
  out50: sends(0.5),
  out80: sends(0.8),
  out95: sends(0.95),
  in80: { sick: one, changes: (hosts, all) => loss(all, hosts, 0.8) },
  many80: sends(0.8, (count) => Math.max(3, count / 10)),
  third80: sends(0.8, (count) => Math.round(count / 3)),
  flipflop: {
    sick: one,
    changes: (hosts, all) => every(40_000, (atMs) => loss(all, hosts, 1, atMs, 20_000)),
  },
  flap: {
    sick: one,
    changes: (hosts, all) => every(10_000, (atMs) => bothWays(hosts, all, 1, atMs, 3000)),
  },
  pauses: {
    sick: one,
    changes: (hosts) => every(10_000, (atMs) => [{ atMs, kind: 'pause', hosts, forMs: 3000 }]),
  },
  deaf: { sick: one, changes: (hosts, all) => loss(all, hosts, 1) },
  outage: { sick: one, changes: (hosts, all) => bothWays(hosts, all, 1) },
  crash: {
    sick: one,
    changes: (hosts) => [
      { atMs: 0, kind: 'crash', hosts },
      { atMs: SICK_MS, kind: 'start', hosts },
    ],
  },
  rack30: rack(0.3),
  rack80: rack(0.8),
  // A site with two fifths of the hosts, behind a lossy link.
  site30: { ...rack(0.3), sick: (count) => Math.round(0.4 * count) },
  all2: everywhere(0.02),
  all10: everywhere(0.1),
  all30: everywhere(0.3),
  all50: everywhere(0.5),
  allflap: {
    sick: none,
    changes: (_, all) => every(20_000, (atMs) => loss(all, all, 1, atMs, 6000)),
  },
  link: { sick: none, changes: (_, all) => bothWays(all.slice(-1), all.slice(-2, -1), 1) },
  links: { sick: one, changes: (hosts, all) => bothWays(hosts, all.slice(0, all.length / 3), 1) },
  // Ten hosts reboot one after another, without a goodbye.
  rolling: {
    sick: () => 10,
    changes: (sick) =>
      sick.flatMap((host, i) => [
        { atMs: 8000 * i, kind: 'crash', hosts: [host] },
        { atMs: 8000 * i + 6000, kind: 'start', hosts: [host] },
      ]),
  },
};

function grayFigures(player: Player, name: string, count: number, seed: number) {
  const { sick: sickCount, changes: changesOf } = GRAY_SCENES[name]!;
  const all = range(0, count);
  // Long enough for each agent to meet most of the others.
  const empty = { ...lan(count, seed, END_MS), warmUpMs: 2000 * count };
  const sick = count > 10 ? pick(empty, sickCount(count)) : all.slice(count - sickCount(count));
  const changes = changesOf(sick, all).sort((a, b) => a.atMs - b.atMs);
  let outcome!: Outcome;
  const recorder = { ...player, play: () => (outcome = player.play({ ...empty, changes })) };
  const run = analyze(recorder, empty, sick);

  // For each list and sick host: when it last left and came back, and how long it was out.
  const pairs = new Map<number, { outAtMs: number; backAtMs: number; outMs: number }>();
  const down = new Set<number>();
  for (const [atMs, by, of, isUp] of outcome.entries) {
    const key = by * count + of;
    if (sick.includes(by) || !sick.includes(of) || isUp !== down.has(key)) continue;
    const pair = pairs.get(key) ?? { outAtMs: 0, backAtMs: 0, outMs: 0 };
    pairs.set(key, pair);
    pair.outMs += (isUp ? -1 : 1) * Math.max(0, SICK_MS - atMs);
    if (isUp) down.delete(key);
    else down.add(key);
    pair.backAtMs = isUp ? atMs : Infinity;
    if (!isUp) pair.outAtMs = atMs;
  }
  const pairCount = sick.length * (count - sick.length);
  const values = [...pairs.values()];
  const isAll = values.length === pairCount && pairCount > 0;
  return {
    drops: run.dropsPerSick,
    'listed %': 100 * (1 - values.reduce((ms, { outMs }) => ms + outMs, 0) / pairCount / SICK_MS),
    'last out s': isAll ? Math.max(...values.map(({ outAtMs }) => outAtMs)) / 1000 : NaN,
    'back s': isAll ? (Math.max(...values.map(({ backAtMs }) => backAtMs)) - SICK_MS) / 1000 : NaN,
    reloads: run.reloads,
    'FP-': run.falseAtHealthy,
    'FP in files': run.falseWritten,
    fences: run.healthyFences + run.sickFences,
    'datagrams/s': run.datagramRate,
  };
}

/** The median of the seeds, with the range if they differ. */
function grayRow(player: Player, name: string, count: number, seeds: number[]): string {
  const runs = seeds.map((seed) => grayFigures(player, name, count, seed));
  const cells = Object.keys(runs[0]!).flatMap((label) => {
    const values = runs.map((run) => run[label as keyof typeof run]);
    if (values.every(Number.isNaN)) return [];
    const texts = [median(values), Math.min(...values), Math.max(...values)];
    const [mid, min, max] = texts.map((x) => Number(x.toFixed(x < 20 ? 1 : 0)));
    return `${label} ${mid}${min === max ? '' : ` (${min}..${max})`}`;
  });
  return `${name.padEnd(9)}${String(count).padStart(4)}  ${cells.join(' | ')}`;
}

export function simulatedGray(sizes: readonly number[]): void {
  for (const count of sizes)
    for (const name of Object.keys(GRAY_SCENES))
      process.stdout.write(`${grayRow(GOSSIP_ONLY, name, count, [1, 2, 3])}\n`);
}
