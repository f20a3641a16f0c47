// The entry point of `npm run sim`, and the place to start reading the simulator.
//
// The simulator runs the real protocol code on simulated hosts with a virtual clock (world/).
// Meanwhile, *checkers* watch for violations of the invariants in src/quorum/RULES.md (checkers/).
// All randomness comes from a seed, so every run can be replayed. There are three ways to drive it:
//
// - A *scene* schedules its faults and expectations in advance, and the seed fills in the details
//   (scenes/, run.ts).
// - A *story* is a short race between a few actions. We play it under many *schedules*, which vary
//   what arrives first, what is lost and which host crashes (explore/).
// - A *script* is an ordinary test that controls a cluster step by step (script/). Scripts run
//   under vitest rather than from here.
//
// To test the checkers themselves, we play *mutants*: copies of the protocol with one rule removed
// (mutants.ts, hunt.ts). Long jobs run in worker threads (workers.ts).

import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { isMainThread } from 'node:worker_threads';
import { buildPage, buildSimulation } from '../../scripts/simulator-page/build.ts';
import { chosen, integerFlag, program, UsageError } from '../support/flags.ts';
import { coverage, playSchedule, readSchedule, STORIES } from './explore/index.ts';
import { MUTANTS } from './mutants.ts';
import { describeViolation, narration, run, type Settings, settingsText } from './run.ts';
import { FAILOVER_DELAY_SCENES, SCENES } from './scenes/index.ts';
import { PARTS, runSuite } from './suite.ts';
import { serve, Workers } from './workers.ts';

/** Lists scenes or stories in two columns. */
function listing(items: readonly { readonly name: string; readonly story: string }[]): string {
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
${listing(SCENES)}

stories
${listing(STORIES)}
`;

const text = { type: 'string' } as const;
const flag = { type: 'boolean' } as const;
const OPTIONS = {
  scene: text,
  seed: text,
  nodes: text,
  until: text,
  runs: text,
  workers: text,
  mutate: text,
  seconds: text,
  narrate: flag,
  suite: flag,
  parts: text,
  page: text,
  explore: text,
  schedules: text,
  schedule: text,
};

const PAGE = join('dist', 'simulator.html');
/** How many seeds of each randomized scene the suite plays by default. */
const SUITE_RUNS = 12;
const RUNS_MAX = 100_000_000;
const NODES_MAX = 16_384;
const UNIT_MS: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000 };

if (!isMainThread) serve();
else {
  // `--suite` and `--page` take an optional value, which parseArgs doesn't support.
  const args = process.argv.slice(2).flatMap((arg) => {
    if (arg.startsWith('--suite=')) return ['--suite', `--parts=${arg.slice('--suite='.length)}`];
    return arg === '--page' ? [`--page=${PAGE}`] : [arg];
  });
  await program('sim', HELP, { args, options: OPTIONS }, async ({ values }) => {
    const workers = new Workers(integerFlag('workers', values.workers ?? '2', 1, 64));
    try {
      return (await play(values, workers)) ? 0 : 1;
    } finally {
      await workers.end();
    }
  });
}

type Flags = {
  readonly [name in keyof typeof OPTIONS]?: (typeof OPTIONS)[name]['type'] extends 'boolean'
    ? boolean
    : string;
};

/** Does what the flags ask for, and returns whether it succeeded. */
async function play(given: Flags, workers: Workers): Promise<boolean> {
  const seed = integerFlag('seed', given.seed ?? '1', 0, 4_294_967_295);
  const nodes = given.nodes === undefined ? null : integerFlag('nodes', given.nodes, 1, NODES_MAX);
  const runs = given.runs === undefined ? null : integerFlag('runs', given.runs, 1, RUNS_MAX);
  if (given.suite === true) {
    const budget =
      given.seconds === undefined
        ? { seed, runs: runs ?? SUITE_RUNS, seconds: Number.POSITIVE_INFINITY }
        : { seed, runs: RUNS_MAX, seconds: integerFlag('seconds', given.seconds, 1, 86_400) };
    return runSuite(chosen('suite', given.parts, PARTS), budget, workers, print);
  }
  if (given.page !== undefined) {
    print('building the page, which takes about half a minute …');
    mkdirSync(dirname(given.page), { recursive: true });
    writeFileSync(given.page, await buildPage(await buildSimulation()));
    print(`wrote ${given.page}: open it in a browser`);
    return true;
  }
  if (given.explore !== undefined) return exploreStories(given.explore, seed, given, workers);
  if (given.mutate === 'list') {
    // Print bare names, for use in shell loops, and skip the mutants that no checker should catch.
    for (const { name, by } of MUTANTS) if (by !== null) print(name);
    return true;
  }
  if (given.mutate !== undefined) {
    const { isCaught, words } = await workers.do('hunt', mutantOf(given.mutate));
    for (const line of words) print(line);
    return isCaught;
  }
  const [scene] = chooseNames('scene', given.scene ?? 'chaos', [
    ...SCENES,
    ...FAILOVER_DELAY_SCENES,
  ]);
  const settings = {
    seed,
    scene: scene!,
    nodes,
    untilMs: given.until === undefined ? null : parseDurationMs(given.until),
  };
  print(
    `sim ${settingsText(settings)}${runs === null ? '' : ` --runs=${runs}`} (Node ${process.versions.node})`,
  );
  return runs === null
    ? playOne(settings, given.narrate === true)
    : playMany(settings, runs, workers);
}

/** Handles `--explore` for a comma-separated list of stories, and returns whether all passed. */
async function exploreStories(
  stories: string,
  seed: number,
  given: Flags,
  workers: Workers,
): Promise<boolean> {
  const names = chooseNames('explore', stories, STORIES);
  if (given.schedule !== undefined) return playStory(names[0]!, seed, given.schedule);
  const schedulesMax = integerFlag('schedules', given.schedules ?? '1000', 1, RUNS_MAX);
  const results = await Promise.all(
    names.map(async (name) => {
      if (given.mutate !== undefined) {
        const { isCaught, words } = await workers.do(
          'plant',
          mutantOf(given.mutate),
          name,
          seed,
          schedulesMax,
        );
        for (const line of words) print(line);
        return isCaught;
      }
      const explored = await workers.do('explore', name, seed, schedulesMax);
      for (const line of coverage(explored)) print(line);
      return explored.broken === null;
    }),
  );
  return results.every((isOk) => isOk);
}

/** Plays one schedule of a story, prints what happens, and returns whether every invariant held. */
function playStory(name: string, seed: number, text: string): boolean {
  const schedule = readSchedule(text);
  if (schedule === null) {
    throw new UsageError(`--schedule=${text}: write it as first-come, or as 12:lost,15:overtaken`);
  }
  const violation = playSchedule(name, seed, schedule, {
    narrate: (atMs, who, what) => print(narration(atMs, who, what)),
  });
  return printVerdict(
    violation === null
      ? []
      : [`VIOLATION of ${violation.rule} on ${violation.host}: ${violation.message}`],
  );
}

/** Splits a flag's value into names, and throws a usage error if one isn't among the choices. */
function chooseNames(
  flag: string,
  given: string,
  choices: readonly { readonly name: string }[],
): readonly string[] {
  const names = choices.map(({ name }) => name);
  return chosen(flag, given, names);
}

function mutantOf(given: string): string {
  return chooseNames('mutate', given, MUTANTS)[0]!;
}

function playOne(settings: Settings, isNarrated: boolean): boolean {
  const report = run(
    settings,
    isNarrated ? { narrate: (atMs, who, what) => print(narration(atMs, who, what)) } : {},
  );
  for (const fault of report.faults) print(`  ${fault}`);
  print(
    `${report.nodes} nodes, ${report.untilMs / 1000} virtual seconds, ${report.traceCount} things happened`,
  );
  print(`trace ${report.traceHash}`);
  return printVerdict(describeViolation(report));
}

async function playMany(settings: Settings, runs: number, workers: Workers): Promise<boolean> {
  const sum = await workers.playSeeds(settings, runs);
  print(`${sum.runs} seeds, ${(sum.virtualMs / 3_600_000).toFixed(1)} virtual hours`);
  return printVerdict(sum.problem);
}

/** Prints the description of a violation, or says that there was none and returns true. */
function printVerdict(problem: readonly string[]): boolean {
  for (const line of problem) print(line);
  if (problem.length === 0) print('every invariant held');
  return problem.length === 0;
}

function parseDurationMs(given: string): number {
  const [, count, unit] = /^(\d+(?:\.\d+)?)(ms|s|m|h)$/.exec(given) ?? [];
  if (unit === undefined) {
    throw new UsageError(`--until=${given}: not a duration; write it as 500ms, 120s, 5m or 1h`);
  }
  return Number(count) * UNIT_MS[unit]!;
}

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}
