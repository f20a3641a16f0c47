// The checks of `npm run sim -- --suite`, in six parts. A *scene* is a plan of faults, a *story* is
// a short race that we replay under many *schedules* (orders of events), and a *mutant* is the
// protocol with one rule removed.
//
// - `scenes`: the long scenes pass. `npm test` skips them.
// - `failover-delay`: the short scenes pass while the failover delay changes at random (R13 in
//   src/quorum/RULES.md).
// - `mutants`: each mutant is caught by its checker, unless it's meant to be harmless.
// - `graphs`: whichever links between four voters work, a connected majority is quorate (L1).
// - `stories`: no explored schedule violates an invariant, and exploring catches selected mutants.
// - `seeds`: a selection of randomized scenes passes with many seeds, and few of them skip a check.
//
// Every run of a scene also fails if it ends before a check that the scene has planned (run.ts).

import { describeExploration, STORIES, STORY_MUTANTS } from './explore/index.ts';
import { MUTANTS } from './mutants.ts';
import type { RunSettings } from './run.ts';
import { findScene, SCENES } from './scenes/index.ts';
import type { WorkerPool } from './workers.ts';

type Print = (line: string) => void;

/**
 * Limits how many seeds `playRandomSeeds` plays. Use `runs` rather than `seconds` for a result that
 * doesn't depend on the machine's speed.
 */
interface SeedBudget {
  /** The first seed. The parts `scenes`, `failover-delay` and `stories` use it too. */
  readonly seed: number;
  /** The maximum number of seeds per scene. */
  readonly runs: number;
  /** The limit on real time for all scenes together. */
  readonly seconds: number;
}

/** Four voters have 12 one-way links. Each is up or down, which makes 2^12 graphs. */
const GRAPH_COUNT = 4096;
/** A scene counts as short if it simulates at most this much time. */
const SHORT_SCENE_MS_MAX = 600_000;

/**
 * How many schedules we play of each story. This covers all schedules that deviate once from the
 * normal order of events, and some that deviate twice (explore/schedule.ts).
 */
const SCHEDULES_PER_STORY = 400;
/**
 * How many schedules we play of a story to catch a mutant. This covers all schedules that deviate
 * twice, so that the result doesn't depend on luck.
 */
const SCHEDULES_PER_MUTANT = 5000;

/**
 * How many runs beyond a quarter may excuse a check. Of the six seeds that `.ci/run` plays, four
 * then have to do so. If one seed in twenty does, that happens by chance once in 10,000 tries.
 */
const EXCUSED_RUNS_MARGIN = 2;

/**
 * The scenes that are too long for `npm test`, since they simulate a day or more. The overrides
 * keep each to about ten seconds of real time. Null means the scene's default.
 */
export const LONG_SCENES: ReadonlyMap<string, Pick<RunSettings, 'nodes' | 'untilMs'>> = new Map([
  ['worst-clocks', { nodes: null, untilMs: 10_000_000 }],
  ['long-partition', { nodes: 3, untilMs: null }],
  ['forgotten-while-deaf', { nodes: null, untilMs: null }],
  ['forgotten-holder', { nodes: null, untilMs: null }],
]);

export const PARTS = ['scenes', 'failover-delay', 'mutants', 'graphs', 'stories', 'seeds'] as const;

/** Runs the given parts, prints a line for each result, and returns whether all passed. */
export async function runSuite(
  parts: readonly string[],
  budget: SeedBudget,
  workers: WorkerPool,
  print: Print,
): Promise<boolean> {
  const results: boolean[] = [];
  const recordResult = (isOk: boolean, lines: readonly string[]): void => {
    results.push(isOk);
    print(`${isOk ? 'ok' : 'FAILED'}: ${lines.join('\n  ')}`);
  };
  if (parts.includes('scenes')) await playLongScenes(budget.seed, workers, recordResult);
  if (parts.includes('failover-delay')) {
    await playFailoverDelayScenes(budget.seed, workers, recordResult);
  }
  if (parts.includes('mutants')) await huntMutants(workers, recordResult);
  if (parts.includes('graphs')) await playGraphs(workers, recordResult);
  if (parts.includes('stories')) await exploreStories(budget.seed, workers, recordResult);
  if (parts.includes('seeds')) await playRandomSeeds(budget, workers, recordResult);
  const failedCount = results.filter((isOk) => !isOk).length;
  print(`simulation: ${results.length - failedCount} passed, ${failedCount} failed`);
  return failedCount === 0;
}

type RecordResult = (isOk: boolean, lines: readonly string[]) => void;

async function playLongScenes(
  seed: number,
  workers: WorkerPool,
  recordResult: RecordResult,
): Promise<void> {
  await Promise.all(
    [...LONG_SCENES].map(async ([scene, size]) => {
      const { problem } = await workers.runTask('playSeed', { seed, scene, ...size });
      recordResult(problem.length === 0, [`scene ${scene}`, ...problem]);
    }),
  );
}

/** Plays the `+failover-delay` variant of every short scene that has one. */
async function playFailoverDelayScenes(
  seed: number,
  workers: WorkerPool,
  recordResult: RecordResult,
): Promise<void> {
  const shortScenes = SCENES.filter(
    ({ name, untilMs }) =>
      untilMs <= SHORT_SCENE_MS_MAX && findScene(`${name}+failover-delay`) !== null,
  );
  const results = await Promise.all(
    shortScenes.map(({ name }) =>
      workers.runTask('playSeed', {
        seed,
        scene: `${name}+failover-delay`,
        nodes: null,
        untilMs: null,
      }),
    ),
  );
  const problems = results.flatMap(({ problem }) => problem);
  recordResult(problems.length === 0, [
    `${shortScenes.length} scenes with a random failover delay`,
    ...problems,
  ]);
}

async function huntMutants(workers: WorkerPool, recordResult: RecordResult): Promise<void> {
  await Promise.all(
    MUTANTS.map(async ({ name }) => {
      const { hasPassed, lines } = await workers.runTask('hunt', name);
      recordResult(hasPassed, lines);
    }),
  );
}

/** Plays the scene `graph` once per graph. The bits of its seed say which links work. */
async function playGraphs(workers: WorkerPool, recordResult: RecordResult): Promise<void> {
  const settings = { seed: 0, scene: 'graph', nodes: null, untilMs: null };
  const { runs, problem } = await workers.playSeeds(settings, GRAPH_COUNT);
  recordResult(problem.length === 0, [
    `${runs} of ${GRAPH_COUNT} directed graphs of four voters`,
    ...problem,
  ]);
}

/** Explores every story, and checks that the same search catches the mutants in `STORY_MUTANTS`. */
async function exploreStories(
  seed: number,
  workers: WorkerPool,
  recordResult: RecordResult,
): Promise<void> {
  const mutantChecks = STORY_MUTANTS.map(async ({ story, mutant }) => {
    const { hasPassed, lines } = await workers.runTask(
      'plant',
      mutant,
      story,
      1,
      SCHEDULES_PER_MUTANT,
    );
    recordResult(hasPassed, lines);
  });
  const storyChecks = STORIES.map(async ({ name }) => {
    const exploration = await workers.runTask('explore', name, seed, SCHEDULES_PER_STORY);
    recordResult(exploration.failure === null, describeExploration(exploration));
  });
  await Promise.all([...mutantChecks, ...storyChecks]);
}

/** Plays many seeds of each scene below. The scenes share the time limit equally. */
async function playRandomSeeds(
  budget: SeedBudget,
  workers: WorkerPool,
  recordResult: RecordResult,
): Promise<void> {
  const scenes = [
    'random-faults',
    'locks',
    'hourly',
    'first-start',
    'programs',
    'bootstrap',
    'recovering',
    'neighbors',
    'unknown-session',
    'ordinary',
    'overload',
    'longer-profile',
    'undone-changes',
    'passing-copy',
    'random-faults+failover-delay',
    'locks+failover-delay',
    'recovering+failover-delay',
    'neighbors+failover-delay',
    'ordinary+failover-delay',
    'overload+failover-delay',
  ];
  const seconds = budget.seconds / scenes.length;
  for (const scene of scenes) {
    await playSeedsOf(scene, { ...budget, seconds }, workers, recordResult);
  }
}

async function playSeedsOf(
  scene: string,
  { seed, runs: runsMax, seconds }: SeedBudget,
  workers: WorkerPool,
  recordResult: RecordResult,
): Promise<void> {
  const settings = { seed, scene, nodes: null, untilMs: null };
  const { runs, virtualMs, faultCount, excusedRuns, problem } = await workers.playSeeds(
    settings,
    runsMax,
    Date.now() + seconds * 1000,
  );
  const statistics = `${(virtualMs / 3_600_000).toFixed(1)} virtual hours, ${(faultCount / Math.max(1, runs)).toFixed(1)} faults a seed`;
  const problems = [...problem, ...describeRareChecks(runs, excusedRuns)];
  recordResult(problems.length === 0 && runs > 0, [
    `${runs} seeds of ${scene} from --seed=${seed} on, ${statistics}`,
    ...problems,
  ]);
}

/**
 * Returns a line that says that too many runs have excused a check, or [] if few have. We tolerate
 * a quarter of the runs, plus a margin for chance that matters if there are only a few seeds.
 */
export function describeRareChecks(runs: number, excusedRuns: number): string[] {
  if (excusedRuns <= runs / 4 + EXCUSED_RUNS_MARGIN) return [];
  return [
    `${excusedRuns} of them skipped a check, as when most voters have lost their disks: ` +
      'make the faults of this scene milder',
  ];
}
