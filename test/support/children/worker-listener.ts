// The thread in which ../agents/worker-watch.ts listens to its *workers*, which are dummy commands
// for `quorate run`. Each worker connects, sends one line of JSON, and keeps the connection open
// until it dies. This thread does nothing else, so that it notices a death at once.

import { createServer, type Socket } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { parentPort, workerData } from 'node:worker_threads';
import type { Lifetime, ListenerReport } from '../agents/worker-watch.ts';
import { isAlive } from '../programs/proc.ts';
import { sharedNowMs } from '../programs/shared-clock.ts';

let workerCount = 0;

function report(message: ListenerReport): void {
  parentPort!.postMessage(message);
}

function listenTo(socket: Socket): void {
  let text = '';
  socket.setEncoding('utf8').on('data', (chunk: string) => {
    text += chunk;
    if (!text.endsWith('\n')) return;
    const index = workerCount++;
    const lifetime: Lifetime = { ...JSON.parse(text), endedAtMs: null };
    report({ type: 'started', lifetime });
    socket.once('close', () => void reportEnd(index, lifetime.pid));
  });
  // Errors need no handling of their own, because `close` follows each of them.
  socket.on('error', () => {});
}

/**
 * Reports the end of a worker whose connection has closed. The kernel only closes the connection
 * once the process can run no more code. To be safe, we still wait until the process is gone.
 */
async function reportEnd(index: number, pid: number): Promise<void> {
  while (isAlive(pid)) await nextTurn();
  report({ type: 'ended', index, atMs: sharedNowMs() });
}

createServer(listenTo).listen(workerData, () => report({ type: 'listening' }));
