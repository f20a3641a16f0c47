// Reads the body of a request, without letting a client tie up more memory than its limits allow.

import { isUtf8 } from 'node:buffer';
import type { IncomingMessage } from 'node:http';
import { HttpError } from '../http-error.ts';

/**
 * Returns a request's body, or null if the client disconnects. A body that is too large is
 * truncated to `bytesMax + 1` bytes, so that `decodeBody` refuses it.
 */
export function readBody(request: IncomingMessage, bytesMax: number): Promise<Buffer | null> {
  // A client could send every byte as its own chunk, and each chunk that we kept would cost far
  // more than a byte. So we copy the chunks into one buffer. `allocUnsafeSlow` avoids Node's buffer
  // pool, where a small buffer keeps a whole slab in memory.
  const body = Buffer.allocUnsafeSlow(Math.min(announcedBytes(request), bytesMax + 1));

  return new Promise((resolve) => {
    let bytes = 0;
    request.on('data', (chunk: Buffer) => {
      if (bytes < body.length) chunk.copy(body, bytes);
      bytes += chunk.length;
      if (bytes > bytesMax) resolve(body);
      // We keep reading an oversized body, so that the client can finish sending it and read our
      // error response. At 16 times the limit, we give up and disconnect.
      if (bytes > 16 * bytesMax) request.destroy();
    });
    request.on('end', () => resolve(body.subarray(0, bytes)));
    request.on('close', () => resolve(null));
    request.on('error', () => resolve(null));
  });
}

/** Returns the size of a body according to its headers, or infinity if the body is chunked. */
function announcedBytes({ headers }: IncomingMessage): number {
  if (headers['transfer-encoding'] !== undefined) return Number.POSITIVE_INFINITY;
  return Number(headers['content-length'] ?? 0);
}

/** Discards a request's body as it arrives, so that it doesn't pile up. Returns an empty body. */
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
