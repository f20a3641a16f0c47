// `npm run sim`: plays scenes, tests mutants, or runs the whole simulation suite. The work is done by worker threads, which run this
// file, too.

import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { isMainThread } from 'node:worker_threads';
import { chosen, program, UsageError, whole } from '../support/flags.ts';
import { coverage, playSchedule, readSchedule, STORIES } from './explore/index.ts';
import { MUTANTS } from './mutants.ts';
import { buildPage, buildSimulation } from './page/build.ts';
import { describeViolation, narration, run, type Settings, settingsText } from './run.ts';
import { FAILOVER_DELAY_SCENES, SCENES } from './scenes/index.ts';
import { PARTS, runSuite } from './suite.ts';
import { serve, Workers } from './workers.ts';

const HELP = `
npm run sim -- [--scene=NAME] [--seed=N] [--nodes=N] [--until=120s] [--narrate | --runs=K]
npm run sim -- --mutate=NAME|list
npm run sim -- --explore=STORY,… [--seed=N] [--schedules=1000 | --mutate=NAME | --schedule=12:lost,…]
npm run sim -- --suite[=${PARTS.join(',')}] [--seed=N] [--seconds=60]
npm run sim -- --page[=FILE]

Plays a scene with many agents over a simulated network. The same flags give the same history, and the same trace. --runs=K plays the seeds
N to N+K-1. --mutate takes a rule out of the core: some checker must notice. --explore plays the schedules of a story, which differ in what is
received first, what is lost, and which host crashes; with --schedule it plays one of them and prints what happens. --suite is what CI plays:
every mutant is caught, in all 4,096 graphs of four voters a connected majority is quorate, and no schedule of a story and no seed breaks a
rule.

--scene=NAME+failover-delay plays a scene while operators change the failover delay at random.

--page writes the simulation as a web page: break a cluster in the browser, and switch rules off. It is a single file that works offline.

--workers=2   how many threads share the work
Exit 0 when every invariant held, 1 when not, 64 for usage.

scenes
${SCENES.map(({ name, story }) => `  ${name.padEnd(24)}${story}`).join('\n')}

stories
${STORIES.map(({ name, story }) => `  ${name.padEnd(24)}${story}`).join('\n')}
`;

const text = { type: 'string' } as const;
const flag = { type: 'boolean' } as const;
const OPTIONS = {
  ...{
    scene: text,
    seed: text,
    nodes: text,
    until: text,
    runs: text,
    workers: text,
    mutate: text,
    seconds: text,
  },
  ...{ narrate: flag, suite: flag, parts: text, page: text },
  ...{ explore: text, schedules: text, schedule: text },
};

const PAGE = join('dist', 'simulator.html');
const RUNS_MAX = 100_000_000;
const NODES_MAX = 16_384;
const UNIT_MS: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000 };

if (!isMainThread) serve();
else {
  // `--suite=PART` and `--page=FILE` are options with an optional value, which parseArgs does not support.
  const args = process.argv
    .slice(2)
    .flatMap((one) =>
      one.startsWith('--suite=')
        ? ['--suite', `--parts=${one.slice(8)}`]
        : one === '--page'
          ? [`--page=${PAGE}`]
          : [one],
    );
  await program('sim', HELP, { args, options: OPTIONS }, async ({ values }) => {
    const workers = new Workers(whole('workers', values.workers ?? '2', 1, 64));
    try {
      return (await play(values, workers)) ? 0 : 1;
    } finally {
      await workers.end();
    }
  });
}

type Given = {
  readonly [name in keyof typeof OPTIONS]?: (typeof OPTIONS)[name]['type'] extends 'boolean'
    ? boolean
    : string;
};

async function play(given: Given, workers: Workers): Promise<boolean> {
  const seed = whole('seed', given.seed ?? '1', 0, 4_294_967_295);
  const nodes = given.nodes === undefined ? null : whole('nodes', given.nodes, 1, NODES_MAX);
  const runs = given.runs === undefined ? null : whole('runs', given.runs, 1, RUNS_MAX);
  if (given.suite === true) {
    const seconds = whole('seconds', given.seconds ?? '60', 1, 86_400);
    return runSuite(chosen('suite', given.parts, PARTS), { seed, seconds }, workers, print);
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
    // Only the names, for shell loops, without mutants that remove no rule.
    for (const { name, by } of MUTANTS) if (by !== null) print(name);
    return true;
  }
  if (given.mutate !== undefined) {
    const { isCaught, words } = await workers.do('hunt', mutantOf(given.mutate));
    for (const line of words) print(line);
    return isCaught;
  }
  const [scene] = named('scene', given.scene ?? 'chaos', [...SCENES, ...FAILOVER_DELAY_SCENES]);
  const settings = {
    seed,
    scene: scene!,
    nodes,
    untilMs: given.until === undefined ? null : duration(given.until),
  };
  print(
    `sim ${settingsText(settings)}${runs === null ? '' : ` --runs=${runs}`} (Node ${process.versions.node})`,
  );
  return runs === null
    ? playOne(settings, given.narrate === true)
    : playMany(settings, runs, workers);
}

async function exploreStories(
  stories: string,
  seed: number,
  given: Given,
  workers: Workers,
): Promise<boolean> {
  const names = named('explore', stories, STORIES);
  if (given.schedule !== undefined) return playStory(names[0]!, seed, given.schedule);
  const schedulesMax = whole('schedules', given.schedules ?? '1000', 1, RUNS_MAX);
  const oks = await Promise.all(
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
  return oks.every((isOk) => isOk);
}

function playStory(name: string, seed: number, text: string): boolean {
  const schedule = readSchedule(text);
  if (schedule === null)
    throw new UsageError(`--schedule=${text}: write it as first-come, or as 12:lost,15:overtaken`);
  const violation = playSchedule(name, seed, schedule, {
    narrate: (atMs, who, what) => print(narration(atMs, who, what)),
  });
  return conclude(
    violation === null
      ? []
      : [`VIOLATION of ${violation.rule} on ${violation.host}: ${violation.message}`],
  );
}

function named(
  flag: string,
  given: string,
  known: readonly { readonly name: string }[],
): readonly string[] {
  const names = known.map(({ name }) => name);
  return chosen(flag, given, names);
}

function mutantOf(given: string): string {
  return named('mutate', given, MUTANTS)[0]!;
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
  return conclude(describeViolation(report));
}

async function playMany(settings: Settings, runs: number, workers: Workers): Promise<boolean> {
  const sum = await workers.playSeeds(settings, runs);
  print(`${sum.runs} seeds, ${(sum.virtualMs / 3_600_000).toFixed(1)} virtual hours`);
  return conclude(sum.problem);
}

function conclude(problem: readonly string[]): boolean {
  for (const line of problem) print(line);
  if (problem.length === 0) print('every invariant held');
  return problem.length === 0;
}

function duration(given: string): number {
  const [, count, unit] = /^(\d+(?:\.\d+)?)(ms|s|m|h)$/.exec(given) ?? [];
  if (unit === undefined)
    throw new UsageError(`--until=${given}: not a duration; write it as 500ms, 120s, 5m or 1h`);
  return Number(count) * UNIT_MS[unit]!;
}

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}
