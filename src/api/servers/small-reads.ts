// Limits how much Node reads at a time from a socket that a server has accepted.
//
// Node normally reads 64 KiB at once, and another 64 KiB after it was told to pause. A thousand
// clients could thus make us hold 130 MB before we parse a single request. The `onread` option of
// `net.Socket` avoids that, but `net.Server` doesn't offer the option. So we move the connection's
// internal handle to a `net.Socket` that we create ourselves. Moving a handle is undocumented, and
// test/api/floods.test.ts fails if it stops working.

import { Socket, type SocketConstructorOpts } from 'node:net';

/**
 * Returns a socket that replaces `accepted`. The new socket passes a chunk of at most `bytesMax` to
 * `onChunk`, and then reads nothing more until it is resumed. All chunks share one buffer, so
 * finish with a chunk before you resume the socket.
 */
export function withSmallReads(
  accepted: Socket,
  bytesMax: number,
  onChunk: (chunk: Buffer) => void,
): Socket {
  const acceptedWithHandle = accepted as Socket & { _handle: unknown };
  const handle = acceptedWithHandle._handle;
  acceptedWithHandle._handle = null;

  const buffer = Buffer.allocUnsafeSlow(bytesMax);
  const callback = (length: number): boolean => {
    onChunk(buffer.subarray(0, length));
    return false;
  };
  const options = { handle, allowHalfOpen: true, onread: { buffer, callback } };
  const socket = new Socket(options as SocketConstructorOpts);
  // The server can't finish closing until `accepted` is destroyed too.
  return socket.once('close', () => accepted.destroy());
}
