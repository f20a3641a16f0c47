// Measures and draws the README's chart. People read a chart without the text around it, so every
// setting and caveat that a fair comparison needs is one of its labels. It shows each product's
// defaults. The other figures that we print are for "Failover times" in the manual's migrate.md.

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
import { type Timing, timeCrashDetection } from './real-members.ts';
import { rounded } from './say.ts';

const CHART_PATH = 'scripts/pictures/timings.svg';
const PEER_PROGRAMS = ['etcd', 'etcdctl', 'keepalived', 'serf'] as const;
const CONTENDERS = [...QUORATE, ...ETCD, ...KEEPALIVED];
const HOST_COUNT = 5;

export async function measureAndDrawChart(roundCount: number): Promise<void> {
  const missing = PEER_PROGRAMS.filter((program) => !isInstalled(program));
  if (missing.length > 0) {
    throw new UsageError(`cannot draw the chart without ${missing.join(', ')}`);
  }
  const obstacle = netlabObstacle();
  if (obstacle !== null) {
    throw new UsageError(`the chart needs network namespaces, but ${obstacle}`);
  }

  const machine = `one ${availableParallelism()}-core ${process.arch} machine`;
  const svg = barChart({
    title: 'Seconds: shorter is better',
    subtitle: `Default timings, median and range of ${roundCount} runs on ${machine}. One scale per panel.`,
    panels: [
      await crashDetection(roundCount),
      await twoHolders(roundCount),
      await powerFailure(roundCount),
    ],
  });
  writeFileSync(join(import.meta.dirname, '..', '..', CHART_PATH), svg);
  process.stdout.write(`wrote ${CHART_PATH}\n`);
  await measureFailover(trialsOf(PROGRAM_CRASH, [...QUORATE, ...ETCD]), 'takeoverS', roundCount);
}

async function crashDetection(roundCount: number): Promise<Panel> {
  return {
    title: `One of ${HOST_COUNT} hosts crashes: until every list shows it`,
    notes: [
      '“suspect” is an opinion, timed among gossip-only agents.',
      "“failed” is a verdict. serf doesn't report its earlier suspicion.",
    ],
    bars: listBars('crash', await timeCrashDetection(HOST_COUNT, roundCount)),
  };
}

async function twoHolders(roundCount: number): Promise<Panel> {
  const trials = trialsOf(FAULTS.partition, CONTENDERS);
  return {
    title: `Time with two holders, in a ${FAULTS.partition.watchS} s partition`,
    notes: [
      'etcdctl never stops its command.',
      'An etcd client that watches its session overlaps less.',
    ],
    bars: defaultsOf(await measureFailover(trials, 'sharedS', roundCount)),
  };
}

async function powerFailure(roundCount: number): Promise<Panel> {
  const trials = trialsOf(FAULTS.powerFailure, CONTENDERS);
  return {
    title: 'Takeover after a power failure',
    notes: [
      'Three hosts. keepalived moves an address, the others a lock.',
      "All can be tuned to be faster. etcd's own leader stays up.",
    ],
    bars: defaultsOf(await measureFailover(trials, 'takeoverS', roundCount)),
  };
}

function listBars(fault: string, timings: readonly Timing[]): Bar[] {
  return timings.map(({ product, state, samplesS }) => {
    printSamples(`${fault}: ${product}, ${state}`, samplesS);
    return { product, detail: `“${state}”`, samplesS };
  });
}

function defaultsOf(bars: readonly Bar[]): Bar[] {
  return bars.filter(({ detail }) => detail === 'default').map((bar) => ({ ...bar, detail: '' }));
}

async function measureFailover(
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
    if (!samplesS.every(Number.isFinite)) {
      throw new Error(`${label}: no host took over within ${fault.watchS} s. Is the machine busy?`);
    }
    return { product, detail: setting, samplesS };
  });
}

function printSamples(label: string, samplesS: readonly number[]): void {
  const samples = samplesS.map(rounded).join(' ');
  process.stdout.write(
    `${label.padEnd(50)}${rounded(median(samplesS))} s, the median of ${samples}\n`,
  );
}
