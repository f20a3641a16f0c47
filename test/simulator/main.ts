// The entry point of `npm run sim`, and the place to start reading the simulator.
//
// The simulator runs the real protocol code on simulated hosts with a virtual clock (world/).
// *Checkers* watch for violations of the invariants in src/quorum/RULES.md (checkers/). All
// randomness comes from a seed, so every run can be replayed. There are three ways to drive it:
//
// - A *scene* plans its faults and expectations in advance, and the seed fills in the details
//   (scenes/, run.ts).
// - A *story* is a short race between a few actions. We play it under many *schedules*, which vary
//   what arrives first, what is lost and which host crashes (explore/).
// - A *script* is a vitest test that controls a cluster step by step (script/).
//
// To test the checkers themselves, we play *mutants*: copies of the protocol with one rule removed
// (mutants.ts, hunt.ts).

import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { isMainThread } from 'node:worker_threads';
import { buildPage, buildSimulation } from '../../scripts/simulator-page/build.ts';
import { choicesFlag, integerFlag, runProgram, UsageError } from '../support/flags.ts';
import { describeExploration, parseSchedule, playSchedule, STORIES } from './explore/index.ts';
import { MUTANTS } from './mutants.ts';
import {
  describeViolation,
  type RunSettings,
  runScene,
  settingsAsFlags,
  transcriptLine,
} from './run.ts';
import { FAILOVER_DELAY_SCENES, SCENES } from './scenes/index.ts';
import { PARTS, runSuite } from './suite.ts';
import { serveTasks, WorkerPool } from './workers.ts';

/** Lists scenes or stories in two columns. */
function formatListing(
  items: readonly { readonly name: string; readonly story: string }[],
): string {
  const width = Math.max(...items.map(({ name }) => name.length)) + 2;
  return items.map(({ name, story }) => `  ${name.padEnd(width)}${story}`).join('\n');
}

const HELP = `
npm run sim -- [--scene=NAME] [--seed=N] [--nodes=N] [--until=120s] [--narrate | --runs=K]
npm run sim -- --mutate=NAME|list
npm run sim -- --explore=STORY,… [--seed=N] [--schedules=1000 | --mutate=NAME | --schedule=12:lost,…]
npm run sim -- --suite[=${PARTS.join(',')}] [--seed=N] [--runs=12 | --seconds=S]
npm run sim -- --page[=FILE]

Plays a scene with many agents on a simulated network. The same flags always produce the same
history and the same trace.

--runs=K      play seeds N to N+K-1
--mutate      remove one rule from the protocol, and expect a checker to notice
--explore     play many schedules of a story, varying what arrives first, what is lost, and which
              host crashes; with --schedule, play just that one and print what happens
--suite       run all checks: every mutant must be caught, a connected majority must be quorate
              in all 4,096 graphs of four voters, and no schedule or seed may break an invariant
--page        write the simulator as a single web page that works offline, in which you can break
              a cluster and switch rules off
--workers=2   how many threads share the work

--scene=NAME+failover-delay plays a scene while operators change the failover delay at random.

Exits with 0 if every invariant held, 1 if not, and 64 for a usage error.

scenes
${formatListing(SCENES)}

stories
${formatListing(STORIES)}
`;

const STRING_OPTION = { type: 'string' } as const;
const BOOLEAN_OPTION = { type: 'boolean' } as const;
const OPTIONS = {
  scene: STRING_OPTION,
  seed: STRING_OPTION,
  nodes: STRING_OPTION,
  until: STRING_OPTION,
  runs: STRING_OPTION,
  workers: STRING_OPTION,
  mutate: STRING_OPTION,
  seconds: STRING_OPTION,
  narrate: BOOLEAN_OPTION,
  suite: BOOLEAN_OPTION,
  parts: STRING_OPTION,
  page: STRING_OPTION,
  explore: STRING_OPTION,
  schedules: STRING_OPTION,
  schedule: STRING_OPTION,
};

const DEFAULT_PAGE_PATH = join('dist', 'simulator.html');
/** How many seeds of each randomized scene the suite plays by default. */
const SUITE_RUNS = 12;
const RUNS_MAX = 100_000_000;
const NODES_MAX = 16_384;
const UNIT_MS: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000 };

// The worker threads run this same program (workers.ts).
if (!isMainThread) serveTasks();
else {
  // `--suite` and `--page` take an optional value, which parseArgs doesn't support.
  const args = process.argv.slice(2).flatMap((arg) => {
    if (arg.startsWith('--suite=')) return ['--suite', `--parts=${arg.slice('--suite='.length)}`];
    return arg === '--page' ? [`--page=${DEFAULT_PAGE_PATH}`] : [arg];
  });
  await runProgram('sim', HELP, { args, options: OPTIONS }, async ({ values }) => {
    const workers = new WorkerPool(integerFlag('workers', values.workers ?? '2', 1, 64));
    try {
      return (await runCommand(values, workers)) ? 0 : 1;
    } finally {
      await workers.terminate();
    }
  });
}

type Flags = {
  readonly [name in keyof typeof OPTIONS]?: (typeof OPTIONS)[name]['type'] extends 'boolean'
    ? boolean
    : string;
};

/** Does what the flags ask for, and returns whether it succeeded. */
async function runCommand(flags: Flags, workers: WorkerPool): Promise<boolean> {
  const seed = integerFlag('seed', flags.seed ?? '1', 0, 4_294_967_295);
  const nodes = flags.nodes === undefined ? null : integerFlag('nodes', flags.nodes, 1, NODES_MAX);
  const runs = flags.runs === undefined ? null : integerFlag('runs', flags.runs, 1, RUNS_MAX);
  if (flags.suite === true) {
    const budget =
      flags.seconds === undefined
        ? { seed, runs: runs ?? SUITE_RUNS, seconds: Number.POSITIVE_INFINITY }
        : { seed, runs: RUNS_MAX, seconds: integerFlag('seconds', flags.seconds, 1, 86_400) };
    return runSuite(choicesFlag('suite', flags.parts, PARTS), budget, workers, print);
  }
  if (flags.page !== undefined) {
    print('building the page, which takes about half a minute …');
    mkdirSync(dirname(flags.page), { recursive: true });
    writeFileSync(flags.page, await buildPage(await buildSimulation()));
    print(`wrote ${flags.page}: open it in a browser`);
    return true;
  }
  if (flags.explore !== undefined) return exploreStories(flags.explore, seed, flags, workers);
  if (flags.mutate === 'list') {
    // Print bare names for shell loops. Skip the mutants that no checker is meant to catch.
    for (const { name, caughtBy } of MUTANTS) if (caughtBy !== null) print(name);
    return true;
  }
  if (flags.mutate !== undefined) {
    const { hasPassed, lines } = await workers.runTask('hunt', parseMutantName(flags.mutate));
    for (const line of lines) print(line);
    return hasPassed;
  }
  const [scene] = parseNames('scene', flags.scene ?? 'chaos', [
    ...SCENES,
    ...FAILOVER_DELAY_SCENES,
  ]);
  const settings = {
    seed,
    scene: scene!,
    nodes,
    untilMs: flags.until === undefined ? null : parseDurationMs(flags.until),
  };
  print(
    `sim ${settingsAsFlags(settings)}${runs === null ? '' : ` --runs=${runs}`} (Node ${process.versions.node})`,
  );
  return runs === null
    ? playOneSeed(settings, flags.narrate === true)
    : playManySeeds(settings, runs, workers);
}

/** Handles `--explore` for a comma-separated list of stories, and returns whether all passed. */
async function exploreStories(
  stories: string,
  seed: number,
  flags: Flags,
  workers: WorkerPool,
): Promise<boolean> {
  const names = parseNames('explore', stories, STORIES);
  if (flags.schedule !== undefined) return replaySchedule(names[0]!, seed, flags.schedule);
  const schedulesMax = integerFlag('schedules', flags.schedules ?? '1000', 1, RUNS_MAX);
  const results = await Promise.all(
    names.map(async (name) => {
      if (flags.mutate !== undefined) {
        const { hasPassed, lines } = await workers.runTask(
          'plant',
          parseMutantName(flags.mutate),
          name,
          seed,
          schedulesMax,
        );
        for (const line of lines) print(line);
        return hasPassed;
      }
      const explored = await workers.runTask('explore', name, seed, schedulesMax);
      for (const line of describeExploration(explored)) print(line);
      return explored.failure === null;
    }),
  );
  return results.every((isOk) => isOk);
}

/** Plays one schedule of a story, prints what happens, and returns whether every invariant held. */
function replaySchedule(name: string, seed: number, text: string): boolean {
  const schedule = parseSchedule(text);
  if (schedule === null) {
    throw new UsageError(`--schedule=${text}: write it as first-come, or as 12:lost,15:overtaken`);
  }
  const violation = playSchedule(name, seed, schedule, {
    narrate: (atMs, who, what) => print(transcriptLine(atMs, who, what)),
  });
  return printVerdict(
    violation === null
      ? []
      : [`VIOLATION of ${violation.rule} on ${violation.host}: ${violation.message}`],
  );
}

/** Splits a flag's value into names, and throws a usage error if one isn't among the choices. */
function parseNames(
  flag: string,
  value: string,
  choices: readonly { readonly name: string }[],
): readonly string[] {
  const names = choices.map(({ name }) => name);
  return choicesFlag(flag, value, names);
}

function parseMutantName(value: string): string {
  return parseNames('mutate', value, MUTANTS)[0]!;
}

function playOneSeed(settings: RunSettings, isNarrated: boolean): boolean {
  const report = runScene(
    settings,
    isNarrated ? { narrate: (atMs, who, what) => print(transcriptLine(atMs, who, what)) } : {},
  );
  for (const fault of report.faults) print(`  ${fault}`);
  print(
    `${report.nodes} nodes, ${report.untilMs / 1000} virtual seconds, ${report.traceCount} things happened`,
  );
  print(`trace ${report.traceHash}`);
  return printVerdict(describeViolation(report));
}

async function playManySeeds(
  settings: RunSettings,
  runs: number,
  workers: WorkerPool,
): Promise<boolean> {
  const totals = await workers.playSeeds(settings, runs);
  print(`${totals.runs} seeds, ${(totals.virtualMs / 3_600_000).toFixed(1)} virtual hours`);
  return printVerdict(totals.problem);
}

/** Prints the lines that describe a violation. Returns true if there are none. */
function printVerdict(violationLines: readonly string[]): boolean {
  for (const line of violationLines) print(line);
  if (violationLines.length === 0) print('every invariant held');
  return violationLines.length === 0;
}

function parseDurationMs(text: string): number {
  const [, count, unit] = /^(\d+(?:\.\d+)?)(ms|s|m|h)$/.exec(text) ?? [];
  if (unit === undefined) {
    throw new UsageError(`--until=${text}: not a duration; write it as 500ms, 120s, 5m or 1h`);
  }
  return Number(count) * UNIT_MS[unit]!;
}

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}
