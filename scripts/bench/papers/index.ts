// Repeats other people's experiments on failure detectors in the simulator, so that ours is also
// judged on scenes that we didn't invent.

import { wakeSmallHost, warmFleet } from '../../../test/simulator/membership/fleet-figures.ts';
import { rounded } from '../say.ts';
import { HALF_ALIVE } from './half-alive.ts';
import { GOSSIP_ONLY, WITH_LEASES } from './players.ts';
import { PUBLISHED } from './published.ts';
import type { Experiment, Player } from './scene.ts';

const INTRODUCTION = `Sources, and how closely we follow them:
- Dadgar, Phillips and Currey, "Lifeguard" (2018). An approximation: a few points of its two grids,
  whose values we haven't checked against the paper. "pause" stops a process, and "hold" delays its
  packets while its timers run.
- Suresh et al., "Stable and Consistent Membership at Scale with Rapid" (2018), section 7. These
  follow its text, but are shorter. It gives no size for the black hole.
- Chen, Toueg and Aguilera, "On the Quality of Service of Failure Detectors" (2002), for the metrics.
  The ocean only approximates the path of Hayashibara et al. (2004), and the bad paths are invented.
All other scenes are our own. Datagrams cost no CPU time, except in the last one.

FP: a list drops a healthy host. FP-: the list of a healthy host does. A file is what members --write
would keep. Every figure is from one seed, so only trust large ratios.
`;
const SEED = 1;
const WAKING_TRIALS = 5;

/** Leaves out whatever needs more than `hostsMax` hosts. Below 100, the long ones go too. */
export function simulatedPapers(hostsMax: number): void {
  process.stdout.write(`${INTRODUCTION}\n`);
  const isQuick = hostsMax < 100;
  for (const experiment of [...PUBLISHED, ...HALF_ALIVE]) {
    const { hostsMin, isLong } = experiment;
    if (hostsMin > hostsMax || (isLong && isQuick)) continue;
    const hasLeases = !isQuick && !isLong && hostsMin <= WITH_LEASES.hostsMax;
    const gossipOnly = { ...GOSSIP_ONLY, hostsMax };
    printExperiment(experiment, hasLeases ? [gossipOnly, WITH_LEASES] : [gossipOnly]);
  }
  printWakingHost(Math.min(hostsMax, GOSSIP_ONLY.hostsMax));
}

function printExperiment(experiment: Experiment, players: readonly Player[]): void {
  const results = players.map((player) => experiment.run(player, SEED));
  const names = players.map(({ name }) => name);
  printRow(experiment.name, names);
  for (const label of Object.keys(results[0]!)) {
    const cells = results.map((figures) => cellOf(figures[label]!));
    printRow(`  ${label}`, cells);
  }
}

function printWakingHost(count: number): void {
  const fleet = warmFleet(count, { seed: SEED });
  const trials = fleet.hosts.slice(-WAKING_TRIALS).map((host) => wakeSmallHost(fleet, host, 3000));
  const fullMs = Math.max(...trials.map((trial) => trial.fullMs));
  const receivedCount = Math.max(...trials.map((trial) => trial.receivedCount));
  printRow(`Among ${count}, a small host wakes after 3 s`, [GOSSIP_ONLY.name]);
  printRow('  its socket stays full, worst s', [cellOf(fullMs / 1000)]);
  printRow('  datagrams that it gets once awake, worst', [cellOf(receivedCount)]);
}

function cellOf(value: number): string {
  return Number.isFinite(value) ? rounded(value) : 'never';
}

function printRow(label: string, cells: readonly string[]): void {
  process.stdout.write(`${label.padEnd(56)}${cells.map((cell) => cell.padStart(14)).join('')}\n`);
}
