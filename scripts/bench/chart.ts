// Measures and draws the README's chart. People read a chart without the text around it, so every
// setting and caveat that a fair comparison needs is one of its labels.

import { writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { median } from '../../test/simulator/membership/figures.ts';
import { UsageError } from '../../test/support/flags.ts';
import { netlabObstacle } from '../../test/support/netlab/index.ts';
import { type Bar, barChart, type Panel } from './bar-chart.ts';
import {
  ETCD,
  FAULTS,
  KEEPALIVED,
  type Observation,
  PROGRAM_CRASH,
  QUORATE,
  runTrials,
  type Trial,
  trialsOf,
} from './failover.ts';
import { isInstalled } from './peer-processes.ts';
import { timeCrashDetection } from './real-members.ts';
import { rounded } from './say.ts';

const CHART_PATH = 'scripts/pictures/timings.svg';
const PEER_PROGRAMS = ['etcd', 'etcdctl', 'keepalived', 'serf'] as const;
const CONTENDERS = [...QUORATE, ...ETCD, ...KEEPALIVED];
const MEMBER_COUNT = 5;

export async function measureAndDrawChart(roundCount: number): Promise<void> {
  const missing = PEER_PROGRAMS.filter((program) => !isInstalled(program));
  if (missing.length > 0)
    throw new UsageError(`cannot draw the chart without ${missing.join(', ')}`);
  const obstacle = netlabObstacle();
  if (obstacle !== null)
    throw new UsageError(`the chart needs network namespaces, but ${obstacle}`);

  const machine = `one ${availableParallelism()}-core ${process.arch} machine`;
  const svg = barChart({
    title: 'Seconds: shorter is better',
    subtitle: `Medians of ${roundCount} runs, with all hosts on ${machine}. Each panel has its own scale.`,
    columns: [
      [await partition(roundCount), await crashDetection(roundCount)],
      [await powerFailure(roundCount), await programCrash(roundCount)],
    ],
  });
  writeFileSync(join(import.meta.dirname, '..', '..', CHART_PATH), svg);
  process.stdout.write(`wrote ${CHART_PATH}\n`);
}

async function powerFailure(roundCount: number): Promise<Panel> {
  const trials = trialsOf(FAULTS.powerFailure, CONTENDERS);
  return {
    title: 'Takeover after a power failure',
    notes: [
      'Three hosts. keepalived moves an address, the others a lock.',
      "The host that fails is not etcd's leader, which would take longer.",
    ],
    bars: await failoverBars(trials, 'takeoverS', roundCount),
  };
}

async function partition(roundCount: number): Promise<Panel> {
  return {
    title: `Time with two holders, in a ${FAULTS.partition.watchS} s partition`,
    notes: [
      'etcdctl never stops its command.',
      'An etcd client that watches its session overlaps less.',
    ],
    bars: await failoverBars(trialsOf(FAULTS.partition, CONTENDERS), 'sharedS', roundCount),
  };
}

async function programCrash(roundCount: number): Promise<Panel> {
  const trials = trialsOf(PROGRAM_CRASH, [...QUORATE, ...ETCD]);
  return {
    title: "Takeover after the lock holder's program crashes",
    notes: [
      'A quorate service, unlike a lock, first restarts on the same host.',
      'keepalived holds no lock, and was not measured.',
    ],
    bars: await failoverBars(trials, 'takeoverS', roundCount),
  };
}

async function crashDetection(roundCount: number): Promise<Panel> {
  const results = await timeCrashDetection(MEMBER_COUNT, roundCount);
  return {
    title: `Time until every member sees a crash (${MEMBER_COUNT} hosts)`,
    notes: ['quorate lists it as “suspect”. serf only reports its verdict, “failed”.'],
    bars: results.map(({ product, samplesS }) => {
      printSamples(`crash detection: ${product}`, samplesS);
      return { product, setting: 'default', seconds: median(samplesS) };
    }),
  };
}

async function failoverBars(
  trials: readonly Trial[],
  figure: keyof Observation,
  roundCount: number,
): Promise<Bar[]> {
  const results = await runTrials(trials, roundCount);
  return trials.map(({ product, setting, fault }, i) => {
    const label = `${fault.name}: ${product}, ${setting}`;
    // A cluster that never failed over would get a perfect score for its gap and its overlap.
    const samplesS = results[i]!.map((seen) =>
      Number.isFinite(seen.takeoverS) ? seen[figure] : Number.POSITIVE_INFINITY,
    );
    printSamples(label, samplesS);
    const seconds = median(samplesS);
    if (!Number.isFinite(seconds))
      throw new Error(`${label}: no host took over within ${fault.watchS} s. Is the machine busy?`);
    return { product, setting, seconds };
  });
}

function printSamples(label: string, samplesS: readonly number[]): void {
  const samples = samplesS.map(rounded).join(' ');
  process.stdout.write(
    `${label.padEnd(50)}${rounded(median(samplesS))} s, the median of ${samples}\n`,
  );
}
