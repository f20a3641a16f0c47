// How the agent claims the path of its Unix socket, using real files: permissions, stale and live
// sockets, and files that aren't sockets.

import { once } from 'node:events';
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  renameSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { createConnection, createServer, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { describe, expect, onTestFinished, test } from 'vitest';
import { listenOnUnixSocket } from '../../../src/agent/network/unix-socket.ts';
import { SOCKET_PATH_BYTES_MAX } from '../../../src/api-types.ts';
import { temporaryDir } from '../../support/temporary.ts';

function server(onConnection = (socket: Socket): unknown => socket.end('alive')): Server {
  const created = createServer((socket) => onConnection(socket.on('error', () => {})));
  onTestFinished(() => {
    created.close();
  });
  return created;
}

const listen = (path: string) => listenOnUnixSocket(server(), path, 0o660);

/** Leaves a socket file behind, as a killed agent would. */
async function staleSocket(path: string): Promise<void> {
  const ended = server().listen(`${path}.old`);
  await once(ended, 'listening');
  renameSync(`${path}.old`, path);
  await once(ended.close(), 'close');
}

const answerAt = (path: string): Promise<string> => text(createConnection({ path }));

const modeOf = (path: string): number => statSync(path).mode & 0o777;

describe('permissions', () => {
  test.each([0o660, 0o666, 0o600])(
    'the socket has mode %o from the moment it is created, whatever the umask',
    async (mode) => {
      const path = join(temporaryDir(), 's');
      const before = process.umask(0o027);
      onTestFinished(() => {
        process.umask(before);
      });
      const listener = server();
      const listening = listenOnUnixSocket(listener, path, mode);
      await new Promise((resolve) => setImmediate(resolve));
      const modeAtOnce = existsSync(path) ? modeOf(path) : mode;
      await listening;
      expect(modeAtOnce).toEqual(mode);
      expect(modeOf(path)).toEqual(mode);
      expect(process.umask()).toBe(0o027);
    },
  );

  test('a missing directory is created for its owner only, and an existing one is not changed', async () => {
    const root = temporaryDir();
    await listen(join(root, 'a', 'b', 's'));
    expect(modeOf(join(root, 'a'))).toEqual(0o700);
    expect(modeOf(join(root, 'a', 'b'))).toEqual(0o700);
    mkdirSync(join(root, 'c'));
    chmodSync(join(root, 'c'), 0o755);
    await listen(join(root, 'c', 's'));
    expect(modeOf(join(root, 'c'))).toBe(0o755);
  });
});

describe('the length of the path', () => {
  test('103 bytes are accepted, 104 are rejected', async () => {
    const root = temporaryDir();
    const longest = join(root, 'x'.repeat(SOCKET_PATH_BYTES_MAX - root.length - 1));
    await listen(longest);
    expect(existsSync(longest)).toBe(true);
    await expect(listen(`${longest}x`)).rejects.toMatchObject({
      code: 'socket-path-too-long',
      message: expect.stringMatching(/has 104 bytes, and 103 is the maximum/),
    });
  });

  test('the limit counts bytes, not characters', async () => {
    const path = join(temporaryDir(), 'ä'.repeat(50));
    expect(path.length).toBeLessThan(SOCKET_PATH_BYTES_MAX);
    await expect(listen(path)).rejects.toMatchObject({ code: 'socket-path-too-long' });
  });
});

describe('a path that is in use', () => {
  test('by the socket of a killed agent is reused', async () => {
    const path = join(temporaryDir(), 's');
    await staleSocket(path);
    await listen(path);
    expect(await answerAt(path)).toBe('alive');
  });

  test.each([
    ['a file', (path: string) => writeFileSync(path, 'precious')],
    ['a directory', (path: string) => mkdirSync(path)],
  ])('by %s is refused and left untouched', async (_, make) => {
    const path = join(temporaryDir(), 's');
    make(path);
    await expect(listen(path)).rejects.toMatchObject({
      code: 'socket-unusable',
      message: `${path} exists and is not a socket`,
    });
    expect(existsSync(path)).toBe(true);
  });
});

describe('an unsuitable directory', () => {
  test('that is a file is rejected', async () => {
    const root = temporaryDir();
    writeFileSync(join(root, 'file'), '');
    await expect(listen(join(root, 'file', 's'))).rejects.toMatchObject({
      code: 'socket-unusable',
      message: `the directory ${root}/file for the socket could not be created: ${root}/file is not a directory`,
    });
  });

  // This test needs root, to create files of another user and to run as that user.
  test.each([
    ['that is not writable is refused', 0, 0o755, false, 'permission-denied'],
    ['that belongs to another user is refused', 12_345, 0o777, false, 'socket-unusable'],
    [
      'with a stale socket of another user in it is refused',
      65_534,
      0o700,
      true,
      'socket-unusable',
    ],
  ])('%s', { tags: 'root' }, async (_, owner, mode, hasStale, code) => {
    const root = temporaryDir();
    chmodSync(root, 0o755);
    const directory = join(root, 'd');
    mkdirSync(directory);
    const path = join(directory, 's');

    if (hasStale) {
      await staleSocket(path);
      chmodSync(path, 0o666);
    }
    chownSync(directory, owner, owner);
    chmodSync(directory, mode);
    process.seteuid?.(65_534);
    try {
      await expect(listen(path)).rejects.toMatchObject({ code });
    } finally {
      process.seteuid?.(0);
    }

    expect(existsSync(path)).toBe(hasStale);
  });

  test('that belongs to another user is still good enough for root', { tags: 'root' }, async () => {
    const directory = temporaryDir();
    chownSync(directory, 12_345, 12_345);
    const path = join(directory, 's');
    await listen(path);
    expect(await answerAt(path)).toBe('alive');
  });
});
