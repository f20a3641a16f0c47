// Runs simulations on several cores. Each free worker takes the next task.

import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { parentPort, Worker } from 'node:worker_threads';
import { explore } from './explore/index.ts';
import { hunt, plant } from './hunt.ts';
import { describeViolation, run, type Settings } from './run.ts';

/** The functions that a worker can call. Their arguments and results are plain data. */
const TASKS = { playSeeds, hunt, explore, plant };
type Tasks = typeof TASKS;

export interface Sum {
  readonly runs: number;
  readonly virtualMs: number;
  readonly faultCount: number;
  /** The violation and the command that repeats it. Empty if there is none. */
  readonly problem: readonly string[];
}

/** The number of seeds per task. It is small, so that all threads end at about the same time. */
const BATCH = 8;

export class Workers {
  readonly #threads: Worker[];
  readonly #idle: Worker[];
  readonly #waiting: ((worker: Worker) => void)[] = [];

  constructor(count: number) {
    this.#threads = Array.from({ length: count }, () => new Worker(fileURLToPath(import.meta.url)));
    this.#idle = [...this.#threads];
  }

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

  /** Plays seeds from `settings.seed` on, until the time is over or one violates a rule. */
  async playSeeds(
    settings: Settings,
    runs: number,
    untilMs = Number.POSITIVE_INFINITY,
  ): Promise<Sum> {
    let next = 0;
    let sum: Sum = { runs: 0, virtualMs: 0, faultCount: 0, problem: [] };
    const runBatches = async (): Promise<void> => {
      while (next < runs && Date.now() < untilMs && sum.problem.length === 0) {
        const from = next;
        next += BATCH;
        const count = Math.min(BATCH, runs - from);
        const part = await this.do(
          'playSeeds',
          { ...settings, seed: settings.seed + from },
          count,
          untilMs,
        );
        sum = added(sum, part);
      }
    };
    await Promise.all(this.#threads.map(runBatches));
    return sum;
  }

  async end(): Promise<void> {
    await Promise.all(this.#threads.map((worker) => worker.terminate()));
  }
}

/** Handles tasks in a worker thread, one after the other. */
export function serve(): void {
  parentPort?.on('message', async ({ name, args }: { name: keyof Tasks; args: unknown[] }) => {
    parentPort?.postMessage(await Reflect.apply(TASKS[name], null, args));
  });
}

/** Consecutive seeds, until one violates a rule or the time is over. All threads use the same clock. */
function playSeeds(settings: Settings, count = 1, untilMs = Number.POSITIVE_INFINITY): Sum {
  let sum: Sum = { runs: 0, virtualMs: 0, faultCount: 0, problem: [] };
  for (let i = 0; i < count && Date.now() < untilMs && sum.problem.length === 0; i++) {
    const report = run({ ...settings, seed: settings.seed + i });
    sum = added(sum, {
      runs: 1,
      virtualMs: report.untilMs,
      faultCount: report.faults.length,
      problem: describeViolation(report),
    });
  }
  return sum;
}

function added(a: Sum, b: Sum): Sum {
  return {
    runs: a.runs + b.runs,
    virtualMs: a.virtualMs + b.virtualMs,
    faultCount: a.faultCount + b.faultCount,
    problem: a.problem.length > 0 ? a.problem : b.problem,
  };
}
