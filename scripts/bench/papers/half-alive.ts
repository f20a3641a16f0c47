// Our own variations on Rapid's sick hosts, and faults that must not be taken for one. Each lasts
// three minutes, and then all is well for two.

import { range } from '../../../test/simulator/scenes/simulation.ts';
import { analyze, falsePositives } from './analysis.ts';
import {
  type Change,
  type Experiment,
  lan,
  lossBothWays,
  lossOneWay,
  pick,
  type Span,
} from './scene.ts';

const SICK_MS = 180_000;
const END_MS = 300_000;
const THROUGHOUT: Span = { atMs: 0, forMs: SICK_MS };

type Changes = (sick: number[], all: number[]) => Change[];

interface Fault {
  readonly name: string;
  readonly sickCount: number;
  readonly changes: Changes;
  /** The sick hosts are all the servers that the balancers have. */
  readonly isWholeTag?: true;
}

const lossy =
  (percent: number): Changes =>
  (sick, all) =>
    lossOneWay(sick, all, percent / 100, THROUGHOUT);

const badUplink =
  (percent: number): Changes =>
  (sick, all) => {
    const rest = all.filter((host) => !sick.includes(host));
    return lossBothWays(sick, rest, percent / 100, THROUGHOUT);
  };

const FLAPPING: Fault = {
  name: 'a link is down 3 s in every 10',
  sickCount: 1,
  changes: (sick, all) => spells(3000, 10_000).flatMap((span) => lossBothWays(sick, all, 1, span)),
};

const FAULTS: readonly Fault[] = [
  { name: 'calm', sickCount: 0, changes: () => [] },
  ...[10, 20, 30, 50, 80, 95].map(oneLoses),
  {
    name: 'one misses 80 % of what it is sent',
    sickCount: 1,
    changes: (sick, all) => lossOneWay(all, sick, 0.8, THROUGHOUT),
  },
  FLAPPING,
  {
    name: 'one is deaf 20 s in every 40',
    sickCount: 1,
    changes: (sick, all) =>
      spells(20_000, 40_000).flatMap((span) => lossOneWay(all, sick, 1, span)),
  },
  {
    name: 'one pauses 3 s in every 10',
    sickCount: 1,
    changes: (hosts) => spells(3000, 10_000).map((span) => ({ kind: 'pause', hosts, ...span })),
  },
  { name: 'three lose 80 %', sickCount: 3, changes: lossy(80) },
  { name: 'five lose 80 %', sickCount: 5, changes: lossy(80) },
  { name: "a tag's three servers lose 40 %", sickCount: 3, changes: lossy(40), isWholeTag: true },
  { name: 'the uplink of three loses 30 %', sickCount: 3, changes: badUplink(30) },
  { name: 'the uplink of three loses 80 %', sickCount: 3, changes: badUplink(80) },
  { name: 'the uplink of six loses 30 %', sickCount: 6, changes: badUplink(30) },
  { name: 'one has an outage', sickCount: 1, changes: badUplink(100) },
  {
    name: "one can't reach a third",
    sickCount: 1,
    changes: (sick, all) => lossBothWays(sick, all.slice(0, all.length / 3), 1, THROUGHOUT),
  },
  {
    name: 'ten reboot in turn',
    sickCount: 10,
    changes: (sick) =>
      sick.flatMap((host, i) => [
        { atMs: 8000 * i, kind: 'crash', hosts: [host] },
        { atMs: 8000 * i + 6000, kind: 'start', hosts: [host] },
      ]),
  },
  ...[2, 10, 30, 50].map(
    (percent): Fault => ({
      name: `all lose ${percent} %`,
      sickCount: 0,
      changes: (_, all) => lossy(percent)(all, all),
    }),
  ),
  {
    name: 'the network is down 6 s in every 20',
    sickCount: 0,
    changes: (_, all) => spells(6000, 20_000).flatMap((span) => lossOneWay(all, all, 1, span)),
  },
];

export const HALF_ALIVE: readonly Experiment[] = [
  ...FAULTS.map((fault) => experimentOf(fault, 16)),
  ...[oneLoses(80), oneLoses(95), FLAPPING].map((fault) => ({
    ...experimentOf(fault, 100),
    isLong: true as const,
  })),
];

function oneLoses(percent: number): Fault {
  return { name: `one loses ${percent} %`, sickCount: 1, changes: lossy(percent) };
}

function spells(forMs: number, periodMs: number): Span[] {
  return range(0, Math.ceil(SICK_MS / periodMs)).map((i) => ({ atMs: i * periodMs, forMs }));
}

function experimentOf(fault: Fault, count: number): Experiment {
  return {
    name: `Among ${count}, ${fault.name}`,
    hostsMin: count,
    run(player, seed) {
      // Young agents are slow to call themselves unstable, which would hide false alarms.
      const calm = { ...lan(count, seed, END_MS), warmUpMs: 80_000 };
      const sick = pick(calm, fault.sickCount);
      const all = range(0, count);
      const servers = fault.isWholeTag ? sick : all;
      const run = analyze(player, { ...calm, servers, changes: fault.changes(sick, all) }, sick);
      return {
        ...falsePositives([run]),
        ...(sick.length > 0 && {
          'sick hosts named unstable': run.sickNamed,
          'out of every file for good, s': Math.max(...sick.map(run.outOfFilesAtMs)) / 1000,
          'back after the repair, s': Math.max(0, run.completeAtMs - SICK_MS) / 1000,
        }),
        'fewest servers in a file': run.fewestServers,
        reloads: run.reloads,
        'datagrams/s': run.datagramRate,
      };
    },
  };
}
