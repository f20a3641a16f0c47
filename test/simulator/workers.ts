// A pool of worker threads that spreads simulations over several cores.

import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { parentPort, Worker } from 'node:worker_threads';
import { explore } from './explore/index.ts';
import { hunt, plant } from './hunt.ts';
import { describeViolation, run, type Settings } from './run.ts';

/** The functions that a worker can run. Their arguments and results must be plain data. */
const TASKS = { playSeeds, hunt, explore, plant };
type Tasks = typeof TASKS;

export interface Sum {
  readonly runs: number;
  readonly virtualMs: number;
  readonly faultCount: number;
  /** The first violation and how to replay it. Empty if there was none. */
  readonly problem: readonly string[];
}

/** Seeds per task. Small batches let all the threads finish at about the same time. */
const SEEDS_PER_TASK = 8;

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

  /** Plays `runs` seeds from `settings.seed`, stopping early at a violation or at `untilMs`. */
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
        next += SEEDS_PER_TASK;
        const count = Math.min(SEEDS_PER_TASK, runs - from);
        const part = await this.do(
          'playSeeds',
          { ...settings, seed: settings.seed + from },
          count,
          untilMs,
        );
        sum = addSums(sum, part);
      }
    };
    await Promise.all(this.#threads.map(runBatches));
    return sum;
  }

  async end(): Promise<void> {
    await Promise.all(this.#threads.map((worker) => worker.terminate()));
  }
}

/** The worker's side: runs each task that it's sent, and posts the result. */
export function serve(): void {
  parentPort?.on('message', async ({ name, args }: { name: keyof Tasks; args: unknown[] }) => {
    parentPort?.postMessage(await Reflect.apply(TASKS[name], null, args));
  });
}

/** Plays one batch of seeds. `untilMs` is wall-clock time, which all threads share. */
function playSeeds(settings: Settings, count = 1, untilMs = Number.POSITIVE_INFINITY): Sum {
  let sum: Sum = { runs: 0, virtualMs: 0, faultCount: 0, problem: [] };
  for (let i = 0; i < count && Date.now() < untilMs && sum.problem.length === 0; i++) {
    const report = run({ ...settings, seed: settings.seed + i });
    sum = addSums(sum, {
      runs: 1,
      virtualMs: report.untilMs,
      faultCount: report.faults.length,
      problem: describeViolation(report),
    });
  }
  return sum;
}

function addSums(a: Sum, b: Sum): Sum {
  return {
    runs: a.runs + b.runs,
    virtualMs: a.virtualMs + b.virtualMs,
    faultCount: a.faultCount + b.faultCount,
    problem: a.problem.length > 0 ? a.problem : b.problem,
  };
}
