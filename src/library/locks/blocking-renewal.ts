// Renews leases synchronously. While a program's event loop is blocked, its leases may expire, and
// another host may take its locks. So the program must find out whether it still holds them before
// its callbacks run again. An asynchronous request would let the callbacks run in the meantime.
//
// Node has no blocking sockets. But a Unix socket connects at once, so we can write the request to
// its file descriptor, and poll the descriptor for the answer.

import { readSync, writeSync } from 'node:fs';
import type { Socket } from 'node:net';
import type { LeasesJson } from '../../api-types.ts';
import { hrMs } from '../../base/boot-clock.ts';
import { openSocket } from '../../client/sockets.ts';
import { HOST_CLOCKS, instantOf } from '../../run/deadline.ts';
import type { RenewalResult } from '../../run/lease-holder.ts';

const POLL_MS = 1;

/**
 * Renews the leases of a program's locks. Each lock has its own client id, which the caller passes
 * in `clientIds`. Returns a result for each id, in the same order. If the request fails or times
 * out, every result is `silence`.
 */
export function renewBlocking(
  socketPath: string,
  clientIds: readonly string[],
  timeoutMs: number,
): readonly RenewalResult[] {
  const sentAt = instantOf(HOST_CLOCKS);
  try {
    const body = post(
      socketPath,
      '/v1/lease/renew',
      JSON.stringify({ clients: clientIds }),
      timeoutMs,
    );
    const { leases } = JSON.parse(body) as LeasesJson;
    return clientIds.map((_, i) => ({ kind: 'answer', message: leases[i] ?? null, sentAt }));
  } catch {
    return clientIds.map(() => ({ kind: 'silence', reason: `no agent answered at ${socketPath}` }));
  }
}

/**
 * Sends a blocking POST request, and returns the response's body. We use HTTP/1.0, where the body
 * simply runs to the end of the stream.
 */
function post(socketPath: string, path: string, body: string, timeoutMs: number): string {
  const giveUpAtMs = hrMs() + timeoutMs;
  const socket = openSocket(socketPath, timeoutMs).on('error', () => {});
  try {
    const { fd } = (socket as Socket & { readonly _handle: { readonly fd: number } })._handle;
    const headers = `Host: q\r\nContent-Type: application/json\r\nContent-Length: ${Buffer.byteLength(body)}`;
    writeSync(fd, `POST ${path} HTTP/1.0\r\n${headers}\r\n\r\n${body}`);
    const response = readToEnd(fd, giveUpAtMs);
    return response.slice(response.indexOf('\r\n\r\n') + 4);
  } finally {
    socket.destroy();
  }
}

/** Reads until the stream ends. Throws if we are still waiting for data at `giveUpAtMs`. */
function readToEnd(fd: number, giveUpAtMs: number): string {
  const chunks: Buffer[] = [];
  const buffer = Buffer.allocUnsafe(16_384);
  const neverNotified = new Int32Array(new SharedArrayBuffer(4));
  for (;;) {
    const isLastTry = hrMs() >= giveUpAtMs;
    try {
      const length = readSync(fd, buffer);
      if (length === 0) return Buffer.concat(chunks).toString();
      chunks.push(Buffer.from(buffer.subarray(0, length)));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EAGAIN' || isLastTry) throw error;
      // Sleep without returning to the event loop.
      Atomics.wait(neverNotified, 0, 0, POLL_MS);
    }
  }
}
