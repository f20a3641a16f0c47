// Reads the body of a request, without letting a client tie up more memory than its limits allow.

import { isUtf8 } from 'node:buffer';
import type { IncomingMessage } from 'node:http';
import { HttpError } from '../http-error.ts';

/**
 * Returns a request's body, or null if the client disconnects. A body that is too large is cut off
 * one byte beyond `bytesMax`, and `decodeBody` then refuses it.
 */
export function readBody(request: IncomingMessage, bytesMax: number): Promise<Buffer | null> {
  // We copy the pieces into one buffer, because a client can send a piece for every byte. The
  // buffer isn't taken from Node's pool, because it would keep all of the pool's slab in memory.
  const body = Buffer.allocUnsafeSlow(Math.min(announcedBytes(request), bytesMax + 1));

  return new Promise((resolve) => {
    let bytes = 0;
    request.on('data', (chunk: Buffer) => {
      if (bytes < body.length) chunk.copy(body, bytes);
      bytes += chunk.length;
      if (bytes > bytesMax) resolve(body);
      // Discard the rest, within reason, so that the client gets to read our response.
      if (bytes > 16 * bytesMax) request.destroy();
    });
    request.on('end', () => resolve(body.subarray(0, bytes)));
    request.on('close', () => resolve(null));
    request.on('error', () => resolve(null));
  });
}

/** Returns the size of a body according to its headers. A chunked body can have any size. */
function announcedBytes({ headers }: IncomingMessage): number {
  if (headers['transfer-encoding'] !== undefined) return Number.POSITIVE_INFINITY;
  return Number(headers['content-length'] ?? 0);
}

/** Drops whatever body a read has, so that it doesn't pile up, and returns an empty one. */
export function discardBody(request: IncomingMessage): Buffer {
  request.resume();
  return Buffer.alloc(0);
}

/** Returns the body as text. Throws an HttpError if it is too large, or isn't UTF-8. */
export function decodeBody(body: Buffer, bytesMax: number): string {
  if (body.length > bytesMax) {
    throw new HttpError(
      413,
      'body-too-large',
      `the body is larger than ${bytesMax} bytes`,
      'send less at a time',
    );
  }
  if (isUtf8(body)) return body.toString();
  throw new HttpError(
    400,
    'invalid-json',
    'the body is not UTF-8',
    'send one JSON object in UTF-8',
  );
}
