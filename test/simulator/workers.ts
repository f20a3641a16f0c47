// A pool of worker threads that spreads simulations over several cores. Each thread runs one task
// at a time.

import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { parentPort, Worker } from 'node:worker_threads';
import { explore } from './explore/index.ts';
import { hunt, plant } from './hunt.ts';
import { describeViolation, type RunSettings, runScene } from './run.ts';

/** The functions that a worker can run. Their arguments and results must be plain data. */
const TASKS = { playSeed, hunt, explore, plant };
type Tasks = typeof TASKS;

/** The combined result of playing a scene with one or more seeds. */
export interface SeedTotals {
  readonly runs: number;
  /** The total simulated time. */
  readonly virtualMs: number;
  readonly faultCount: number;
  /** How many of the runs excused a check (checkers/planned-checks.ts). */
  readonly excusedRuns: number;
  /** Lines that describe the first violation and how to replay it. Empty if there was none. */
  readonly problem: readonly string[];
}

export class WorkerPool {
  readonly #threads: Worker[];
  readonly #idle: Worker[];
  /** The callers that are waiting for a thread, in order of arrival. */
  readonly #waiting: ((worker: Worker) => void)[] = [];

  constructor(count: number) {
    // The simulator is bundled into one file, so each thread loads the whole program from this URL.
    // main.ts then sees that it is in a thread, and calls `serveTasks`.
    this.#threads = Array.from({ length: count }, () => new Worker(fileURLToPath(import.meta.url)));
    this.#idle = [...this.#threads];
  }

  /** Runs a task on the next free thread, and returns its result. */
  async runTask<Name extends keyof Tasks>(
    name: Name,
    ...args: Parameters<Tasks[Name]>
  ): Promise<Awaited<ReturnType<Tasks[Name]>>> {
    const worker =
      this.#idle.pop() ?? (await new Promise<Worker>((resolve) => this.#waiting.push(resolve)));
    try {
      worker.postMessage({ name, args });
      const [result] = await once(worker, 'message');
      return result;
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#idle.push(worker);
      else next(worker);
    }
  }

  /**
   * Plays `runs` consecutive seeds, spread over the threads and beginning with `settings.seed`.
   * Stops early after a violation, or once `Date.now()` reaches `deadlineMs`.
   */
  async playSeeds(
    settings: RunSettings,
    runs: number,
    deadlineMs = Number.POSITIVE_INFINITY,
  ): Promise<SeedTotals> {
    let startedCount = 0;
    let totals: SeedTotals = { runs: 0, virtualMs: 0, faultCount: 0, excusedRuns: 0, problem: [] };
    const playUntilDone = async (): Promise<void> => {
      while (startedCount < runs && Date.now() < deadlineMs && totals.problem.length === 0) {
        const seed = settings.seed + startedCount;
        startedCount += 1;
        const seedResult = await this.runTask('playSeed', { ...settings, seed });
        totals = addTotals(totals, seedResult);
      }
    };
    await Promise.all(this.#threads.map(playUntilDone));
    return totals;
  }

  async terminate(): Promise<void> {
    await Promise.all(this.#threads.map((worker) => worker.terminate()));
  }
}

/** Runs in a worker thread: performs each task that the pool sends, and posts the result back. */
export function serveTasks(): void {
  parentPort?.on('message', async ({ name, args }: { name: keyof Tasks; args: unknown[] }) => {
    parentPort?.postMessage(await Reflect.apply(TASKS[name], null, args));
  });
}

function playSeed(settings: RunSettings): SeedTotals {
  const report = runScene(settings);
  return {
    runs: 1,
    virtualMs: report.untilMs,
    faultCount: report.faults.length,
    excusedRuns: report.excusedChecks.length > 0 ? 1 : 0,
    problem: describeViolation(report),
  };
}

function addTotals(a: SeedTotals, b: SeedTotals): SeedTotals {
  return {
    runs: a.runs + b.runs,
    virtualMs: a.virtualMs + b.virtualMs,
    faultCount: a.faultCount + b.faultCount,
    excusedRuns: a.excusedRuns + b.excusedRuns,
    problem: a.problem.length > 0 ? a.problem : b.problem,
  };
}
