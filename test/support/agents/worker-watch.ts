// Records when each worker starts and ends, so that tests can check that two holders of a lock
// never overlap. A *worker* (children/worker.pl) is a dummy command for `quorate run`. It connects
// to our socket when it starts, and counts as ended once its process is gone. All times are on the
// machine's monotonic clock, which all processes share (programs/shared-clock.ts).
//
// A separate thread listens to the workers (children/worker-listener.ts), because the test's event
// loop can be blocked for seconds. Otherwise we could record a worker's end seconds late, and that
// worker would seem to overlap with the next holder.

import { once } from 'node:events';
import { join } from 'node:path';
import { Worker as Thread } from 'node:worker_threads';
import { build } from 'esbuild';
import { root } from '../root.ts';

const CHILDREN_DIR = join(root, 'test/support/children');

/** One run of a worker, from its start to its end. */
export interface Lifetime {
  readonly name: string;
  readonly pid: number;
  /** The fencing token that the worker got in QUORATE_TOKEN, or null if it got none. */
  readonly token: string | null;
  readonly startedAtMs: number;
  /** When we saw that the process was gone, or null while it's running. */
  endedAtMs: number | null;
}

/** A message from the listener thread. `index` is the worker's position in `lifetimes`. */
export type ListenerReport =
  | { readonly type: 'listening' }
  | { readonly type: 'started'; readonly lifetime: Lifetime }
  | { readonly type: 'ended'; readonly index: number; readonly atMs: number };

export class WorkerWatch {
  readonly lifetimes: Lifetime[] = [];
  readonly #socketPath: string;
  readonly #thread: Thread;

  private constructor(directory: string, listenerCode: string) {
    this.#socketPath = join(directory, 'workers.sock');
    this.#thread = new Thread(listenerCode, { eval: true, workerData: this.#socketPath });
    this.#thread.on('message', (report: ListenerReport) => {
      if (report.type === 'started') this.lifetimes.push(report.lifetime);
      if (report.type === 'ended') this.lifetimes[report.index]!.endedAtMs = report.atMs;
    });
  }

  /** Starts the listener thread with a socket in `directory`, and waits until it's listening. */
  static async open(directory: string): Promise<WorkerWatch> {
    // Node 20 can't run TypeScript, so we bundle the thread's code first.
    const { outputFiles } = await build({
      entryPoints: [join(CHILDREN_DIR, 'worker-listener.ts')],
      bundle: true,
      platform: 'node',
      write: false,
    });
    const watch = new WorkerWatch(directory, outputFiles[0]!.text);
    await once(watch.#thread, 'message');
    return watch;
  }

  /** Stops the listener thread. That closes the workers' connections, which makes them exit. */
  async close(): Promise<void> {
    await this.#thread.terminate();
  }

  /** Returns the command line for a worker with this name. A stubborn worker ignores SIGTERM. */
  command(name: string, isStubborn: boolean): string[] {
    return [
      'perl',
      join(CHILDREN_DIR, 'worker.pl'),
      this.#socketPath,
      name,
      ...(isStubborn ? ['stubborn'] : []),
    ];
  }

  findRunning(name: string): Lifetime | undefined {
    return this.lifetimes.find((lifetime) => lifetime.name === name && lifetime.endedAtMs === null);
  }
}
