// The simulation suite of CI: scenes that simulate days end as expected, each mutant is found by its checker, every connection graph of four voters has
// the right result, and no schedule of a story and no random seed violates a rule.

import { coverage, PLANTED, STORIES } from './explore/index.ts';
import { MUTANTS } from './mutants.ts';
import type { Settings } from './run.ts';
import { findScene, SCENES } from './scenes/index.ts';
import type { Workers } from './workers.ts';

type Print = (line: string) => void;

interface Extent {
  readonly seed: number;
  readonly seconds: number;
}

const GRAPHS = 4096;
const FAILOVER_DELAY_MS_MAX = 600_000;
const SEEDS_MAX = 10_000;

/** For each story. This is enough for every schedule with one deviation, and some with two. */
const SCHEDULES = 400;

/** Scenes that simulate a day or more, which takes about ten seconds. Two of them are shortened. */
export const LONG_SCENES: ReadonlyMap<string, Pick<Settings, 'nodes' | 'untilMs'>> = new Map([
  ['worst-clocks', { nodes: null, untilMs: 10_000_000 }],
  ['long-partition', { nodes: 3, untilMs: null }],
  ['forgotten-while-deaf', { nodes: null, untilMs: null }],
  ['forgotten-holder', { nodes: null, untilMs: null }],
]);

export const PARTS = ['scenes', 'failover-delay', 'mutants', 'graphs', 'stories', 'seeds'] as const;

/** Returns whether everything was correct. The last line shows the numbers. */
export async function runSuite(
  parts: readonly string[],
  extent: Extent,
  workers: Workers,
  print: Print,
): Promise<boolean> {
  const oks: boolean[] = [];
  const recordResult = (isOk: boolean, words: readonly string[]): void => {
    oks.push(isOk);
    print(`${isOk ? 'ok' : 'FAILED'}: ${words.join('\n  ')}`);
  };
  if (parts.includes('scenes')) await scenes(extent.seed, workers, recordResult);
  if (parts.includes('failover-delay')) await failoverDelay(extent.seed, workers, recordResult);
  if (parts.includes('mutants')) await mutants(workers, recordResult);
  if (parts.includes('graphs')) await graphs(workers, recordResult);
  if (parts.includes('stories')) await stories(extent.seed, workers, recordResult);
  if (parts.includes('seeds')) await seeds(extent, workers, recordResult);
  const failed = oks.filter((isOk) => !isOk).length;
  print(`simulation: ${oks.length - failed} passed, ${failed} failed`);
  return failed === 0;
}

type ClusterEntry = (isOk: boolean, words: readonly string[]) => void;

async function scenes(seed: number, workers: Workers, recordResult: ClusterEntry): Promise<void> {
  await Promise.all(
    [...LONG_SCENES].map(async ([scene, size]) => {
      const { problem } = await workers.do('playSeeds', { seed, scene, ...size });
      recordResult(problem.length === 0, [`scene ${scene}`, ...problem]);
    }),
  );
}

/** Each scene that does not take long, while the failover delay changes at random. */
async function failoverDelay(
  seed: number,
  workers: Workers,
  recordResult: ClusterEntry,
): Promise<void> {
  const short = SCENES.filter(
    ({ name, untilMs }) =>
      untilMs <= FAILOVER_DELAY_MS_MAX && findScene(`${name}+failover-delay`) !== null,
  );
  const sums = await Promise.all(
    short.map(({ name }) =>
      workers.do('playSeeds', {
        seed,
        scene: `${name}+failover-delay`,
        nodes: null,
        untilMs: null,
      }),
    ),
  );
  const problems = sums.flatMap(({ problem }) => problem);
  recordResult(problems.length === 0, [
    `${short.length} scenes with a random failover delay`,
    ...problems,
  ]);
}

async function mutants(workers: Workers, recordResult: ClusterEntry): Promise<void> {
  // The longest ones first, so that both threads end at about the same time.
  const inOrder = [...MUTANTS].sort(
    (a, b) => Number(b.isLong ?? false) - Number(a.isLong ?? false),
  );
  await Promise.all(
    inOrder.map(async ({ name }) => {
      const { isCaught, words } = await workers.do('hunt', name);
      recordResult(isCaught, words);
    }),
  );
}

async function graphs(workers: Workers, recordResult: ClusterEntry): Promise<void> {
  const settings = { seed: 0, scene: 'graph', nodes: null, untilMs: null };
  const { runs, problem } = await workers.playSeeds(settings, GRAPHS);
  recordResult(problem.length === 0, [
    `${runs} of ${GRAPHS} directed graphs of four voters`,
    ...problem,
  ]);
}

async function stories(seed: number, workers: Workers, recordResult: ClusterEntry): Promise<void> {
  const planted = PLANTED.map(async ({ story, mutant }) => {
    const { isCaught, words } = await workers.do('plant', mutant, story, 1, SCHEDULES);
    recordResult(isCaught, words);
  });
  const explored = STORIES.map(async ({ name }) => {
    const story = await workers.do('explore', name, seed, SCHEDULES);
    recordResult(story.broken === null, coverage(story));
  });
  await Promise.all([...planted, ...explored]);
}

async function seeds(
  { seed, seconds }: Extent,
  workers: Workers,
  recordResult: ClusterEntry,
): Promise<void> {
  const scenes = [
    'random-faults',
    'locks',
    'bootstrap',
    'recovering',
    'unknown-session',
    'ordinary',
    'random-faults+failover-delay',
    'locks+failover-delay',
    'recovering+failover-delay',
    'ordinary+failover-delay',
  ];
  for (const scene of scenes)
    await seedsOf(scene, { seed, seconds: seconds / scenes.length }, workers, recordResult);
}

async function seedsOf(
  scene: string,
  { seed, seconds }: Extent,
  workers: Workers,
  recordResult: ClusterEntry,
): Promise<void> {
  const settings = { seed, scene, nodes: null, untilMs: null };
  const { runs, virtualMs, faultCount, problem } = await workers.playSeeds(
    settings,
    SEEDS_MAX,
    Date.now() + seconds * 1000,
  );
  const each = `${(virtualMs / 3_600_000).toFixed(1)} virtual hours, ${(faultCount / Math.max(1, runs)).toFixed(1)} faults a seed`;
  recordResult(problem.length === 0 && runs > 0, [
    `${runs} seeds of ${scene} from --seed=${seed} on in ${seconds} s, ${each}`,
    ...problem,
  ]);
}
