// Records when each worker (children/worker.pl) starts and ends, on a shared clock. A worker only
// counts as ended once its process is gone.
//
// An end that we noticed late would look like an overlap with the next holder, and the caller's
// event loop can be blocked for seconds, as when the nemesis judges a long run. So the times are
// taken in a thread of their own (children/worker-listener.ts).

import { once } from 'node:events';
import { join } from 'node:path';
import { Worker as Thread } from 'node:worker_threads';
import { build } from 'esbuild';
import { root } from '../root.ts';

const children = join(root, 'test/support/children');

export interface Lifetime {
  readonly name: string;
  readonly pid: number;
  /** The value of QUORATE_TOKEN, under `run --leader`. */
  readonly token: string | null;
  readonly startedAtMs: number;
  endedAtMs: number | null;
}

/** What the thread tells us. `index` counts the workers in the order in which it reported them. */
export type Report =
  | { readonly type: 'listening' }
  | { readonly type: 'started'; readonly lifetime: Lifetime }
  | { readonly type: 'ended'; readonly index: number; readonly atMs: number };

export class WorkerWatch {
  readonly lifetimes: Lifetime[] = [];
  readonly #socketPath: string;
  readonly #thread: Thread;

  private constructor(directory: string, listener: string) {
    this.#socketPath = join(directory, 'workers.sock');
    this.#thread = new Thread(listener, { eval: true, workerData: this.#socketPath });
    this.#thread.on('message', (report: Report) => {
      if (report.type === 'started') this.lifetimes.push(report.lifetime);
      if (report.type === 'ended') this.lifetimes[report.index]!.endedAtMs = report.atMs;
    });
  }

  static async open(directory: string): Promise<WorkerWatch> {
    // Node 20 can't run TypeScript.
    const { outputFiles } = await build({
      entryPoints: [join(children, 'worker-listener.ts')],
      bundle: true,
      platform: 'node',
      write: false,
    });
    const watch = new WorkerWatch(directory, outputFiles[0]!.text);
    await once(watch.#thread, 'message');
    return watch;
  }

  /** Any workers still running exit when their connection closes. */
  async close(): Promise<void> {
    await this.#thread.terminate();
  }

  /** The command line for a worker with this name. A stubborn worker ignores TERM. */
  command(name: string, isStubborn: boolean): string[] {
    return [
      'perl',
      join(children, 'worker.pl'),
      this.#socketPath,
      name,
      ...(isStubborn ? ['stubborn'] : []),
    ];
  }

  living(name: string): Lifetime | undefined {
    return this.lifetimes.find((lifetime) => lifetime.name === name && lifetime.endedAtMs === null);
  }
}
