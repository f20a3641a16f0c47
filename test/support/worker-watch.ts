// Records when each worker (children/worker.pl) starts and ends, on a shared clock. A worker only
// counts as ended once its process is gone.

import { createServer, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { sharedNowMs } from './one-clock.ts';
import { isAlive } from './processes.ts';

const worker = join(import.meta.dirname, '..', '..', 'test', 'support', 'children', 'worker.pl');

export interface Lifetime {
  readonly name: string;
  readonly pid: number;
  /** The value of QUORATE_TOKEN, under `run --leader`. */
  readonly token: string | null;
  readonly startedAtMs: number;
  endedAtMs: number | null;
}

export class WorkerWatch {
  readonly lifetimes: Lifetime[] = [];
  readonly #socketPath: string;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();

  private constructor(directory: string) {
    this.#socketPath = join(directory, 'workers.sock');
    this.#server = createServer((socket) => this.#listenTo(socket));
  }

  static async open(directory: string): Promise<WorkerWatch> {
    const watch = new WorkerWatch(directory);
    await new Promise<void>((resolve, reject) => {
      watch.#server.once('error', reject);
      watch.#server.listen(watch.#socketPath, resolve);
    });
    return watch;
  }

  /** Any workers still running exit when their connection closes. */
  async close(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  /** The command line for a worker with this name. A stubborn worker ignores TERM. */
  command(name: string, isStubborn: boolean): string[] {
    return ['perl', worker, this.#socketPath, name, ...(isStubborn ? ['stubborn'] : [])];
  }

  living(name: string): Lifetime | undefined {
    return this.lifetimes.find((lifetime) => lifetime.name === name && lifetime.endedAtMs === null);
  }

  #listenTo(socket: Socket): void {
    let text = '';
    let lifetime: Lifetime | null = null;
    this.#sockets.add(socket);
    socket.setEncoding('utf8').on('data', (chunk: string) => {
      text += chunk;
      if (lifetime !== null || !text.endsWith('\n')) return;
      lifetime = { ...(JSON.parse(text) as Omit<Lifetime, 'endedAtMs'>), endedAtMs: null };
      this.lifetimes.push(lifetime);
    });
    // `close` follows every error, so we handle both there.
    socket.on('error', () => {});
    socket.on('close', () => {
      this.#sockets.delete(socket);
      if (lifetime !== null) void this.#recordEnd(lifetime);
    });
  }

  /**
   * The kernel only closes a process's sockets once it can run no more code. To be safe, we also
   * wait for the process to disappear.
   */
  async #recordEnd(lifetime: Lifetime): Promise<void> {
    while (isAlive(lifetime.pid)) await new Promise((resolve) => setImmediate(resolve));
    lifetime.endedAtMs = sharedNowMs();
  }
}
