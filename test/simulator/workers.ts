// A pool of worker threads that spreads simulations over several cores. Each thread loads this same
// file, and runs one task at a time.

import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { parentPort, Worker } from 'node:worker_threads';
import { explore } from './explore/index.ts';
import { hunt, plant } from './hunt.ts';
import { describeViolation, run, type Settings } from './run.ts';

/** The functions that a worker can run. Their arguments and results must be plain data. */
const TASKS = { playSeed, hunt, explore, plant };
type Tasks = typeof TASKS;

/** The combined result of playing a scene with one or more seeds. */
export interface Sum {
  readonly runs: number;
  /** The total simulated time. */
  readonly virtualMs: number;
  readonly faultCount: number;
  /** Lines that describe the first violation and how to replay it. Empty if there was none. */
  readonly problem: readonly string[];
}

export class Workers {
  readonly #threads: Worker[];
  readonly #idle: Worker[];
  /** The callers that are waiting for a thread, in order of arrival. */
  readonly #waiting: ((worker: Worker) => void)[] = [];

  constructor(count: number) {
    this.#threads = Array.from({ length: count }, () => new Worker(fileURLToPath(import.meta.url)));
    this.#idle = [...this.#threads];
  }

  /** Runs a task on the next free thread, and returns its result. */
  async do<Name extends keyof Tasks>(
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
   * Plays `runs` consecutive seeds on all threads, beginning with `settings.seed`. Starts no more
   * seeds after a violation, or once `Date.now()` reaches `deadlineMs`.
   */
  async playSeeds(
    settings: Settings,
    runs: number,
    untilMs = Number.POSITIVE_INFINITY,
  ): Promise<Sum> {
    let next = 0;
    let sum: Sum = { runs: 0, virtualMs: 0, faultCount: 0, problem: [] };
    const playInTurn = async (): Promise<void> => {
      while (next < runs && Date.now() < untilMs && sum.problem.length === 0) {
        const seed = settings.seed + next;
        next += 1;
        const part = await this.do('playSeed', { ...settings, seed });
        sum = addSums(sum, part);
      }
    };
    await Promise.all(this.#threads.map(playInTurn));
    return sum;
  }

  async end(): Promise<void> {
    await Promise.all(this.#threads.map((worker) => worker.terminate()));
  }
}

/** Runs in a worker thread: performs each task that the pool sends, and posts the result back. */
export function serve(): void {
  parentPort?.on('message', async ({ name, args }: { name: keyof Tasks; args: unknown[] }) => {
    parentPort?.postMessage(await Reflect.apply(TASKS[name], null, args));
  });
}

function playSeed(settings: Settings): Sum {
  const report = run(settings);
  return {
    runs: 1,
    virtualMs: report.untilMs,
    faultCount: report.faults.length,
    problem: describeViolation(report),
  };
}

function addSums(a: Sum, b: Sum): Sum {
  return {
    runs: a.runs + b.runs,
    virtualMs: a.virtualMs + b.virtualMs,
    faultCount: a.faultCount + b.faultCount,
    problem: a.problem.length > 0 ? a.problem : b.problem,
  };
}
