// Rules for the path of the Unix socket, with real files: permissions, sockets of agents that have ended or still run, and other files.

import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, chownSync, existsSync, lstatSync, mkdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createConnection, createServer, type Server } from 'node:net';
import { join } from 'node:path';
import { describe, expect, test, vi } from 'vitest';
import { listenOnUnixSocket } from '../../src/agent/network/unix-socket.ts';
import { SOCKET_PATH_BYTES_MAX } from '../../src/contract.ts';
import { later } from '../support/api-server.ts';
import { temporaryDir } from '../support/temporary.ts';

const isRoot = process.getuid?.() === 0;

function server(): Server {
  const made = createServer((socket) => socket.on('error', () => {}).end('alive'));
  later(() => {
    made.close();
  });
  return made;
}

/** The socket file of an agent that was killed. */
function staleSocket(path: string): void {
  const script = `require('node:net').createServer().listen(${JSON.stringify(path)}, () => process.kill(process.pid, 'SIGKILL'))`;
  spawnSync(process.execPath, ['-e', script]);
  expect(lstatSync(path).isSocket()).toBe(true);
}

function answerAt(path: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = createConnection({ path });
    socket.on('data', (bytes) => resolve(bytes.toString()));
    socket.on('error', reject);
  });
}

const modeOf = (path: string): number => statSync(path).mode & 0o777;

describe('permissions', () => {
  test.each([0o660, 0o666, 0o600])('the socket has mode %o from its creation on, with any umask', async (mode) => {
    const path = join(temporaryDir(), 's');
    const before = process.umask(0o027);
    later(() => {
      process.umask(before);
    });
    const one = server();
    const listening = listenOnUnixSocket(one, path, mode);
    await new Promise((resolve) => setImmediate(resolve));
    const modeAtOnce = existsSync(path) ? modeOf(path) : mode;
    await listening;
    expect([modeAtOnce, modeOf(path)]).toEqual([mode, mode]);
    expect(process.umask()).toBe(0o027);
  });

  test('a missing directory is created for its owner only, and an existing one is not changed', async () => {
    const root = temporaryDir();
    await listenOnUnixSocket(server(), join(root, 'a', 'b', 's'), 0o660);
    expect([modeOf(join(root, 'a')), modeOf(join(root, 'a', 'b'))]).toEqual([0o700, 0o700]);
    mkdirSync(join(root, 'c'), { mode: 0o755 });
    chmodSync(join(root, 'c'), 0o755);
    await listenOnUnixSocket(server(), join(root, 'c', 's'), 0o660);
    expect(modeOf(join(root, 'c'))).toBe(0o755);
  });
});

describe('the length of the path', () => {
  test('107 bytes are accepted, 108 are rejected', async () => {
    const root = temporaryDir();
    const longest = join(root, 'x'.repeat(SOCKET_PATH_BYTES_MAX - root.length - 1));
    await listenOnUnixSocket(server(), longest, 0o660);
    expect(existsSync(longest)).toBe(true);
    await expect(listenOnUnixSocket(server(), `${longest}x`, 0o660)).rejects.toMatchObject({
      code: 'socket-path-too-long',
      message: expect.stringMatching(/has 108 bytes, and the system allows 107/),
    });
  });

  test('the limit counts bytes, not characters', async () => {
    const path = join(temporaryDir(), 'ä'.repeat(50));
    expect(path.length).toBeLessThan(SOCKET_PATH_BYTES_MAX);
    await expect(listenOnUnixSocket(server(), path, 0o660)).rejects.toMatchObject({ code: 'socket-path-too-long' });
  });
});

describe('a path that is in use', () => {
  test('by the socket of a killed agent is reused', async () => {
    const path = join(temporaryDir(), 's');
    staleSocket(path);
    await listenOnUnixSocket(server(), path, 0o660);
    expect(await answerAt(path)).toBe('alive');
  });

  test.each([
    ['a file', (path: string) => writeFileSync(path, 'precious')],
    ['a directory', (path: string) => mkdirSync(path)],
  ])('by %s is refused, and it stays', async (_, make) => {
    const path = join(temporaryDir(), 's');
    make(path);
    await expect(listenOnUnixSocket(server(), path, 0o660)).rejects.toMatchObject({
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
    await expect(listenOnUnixSocket(server(), join(root, 'file', 's'), 0o660)).rejects.toMatchObject({
      code: 'socket-unusable',
      message: `the directory ${root}/file for the socket could not be created: ${root}/file is not a directory`,
    });
  });

  test.runIf(existsSync('/proc/self'))('that cannot be created is rejected immediately', async () => {
    await expect(listenOnUnixSocket(server(), '/proc/x/q.sock', 0o660)).rejects.toMatchObject({
      code: 'socket-unusable',
      message: 'the directory /proc/x for the socket could not be created: /proc does not allow new directories',
    });
  });

  // This test needs root, to create files of another user and to run as that user.
  test.runIf(isRoot).each([
    ['because it may not be written is refused', 0, 0o755, false, 'permission-denied'],
    ['because it is another user’s is refused', 12_345, 0o777, false, 'socket-unusable'],
    ['with a stale socket of another user in it is refused', 65_534, 0o700, true, 'socket-unusable'],
  ])('%s', async (_, owner, mode, hasStale, code) => {
    const root = temporaryDir();
    chmodSync(root, 0o755);
    const directory = join(root, 'd');
    mkdirSync(directory);
    const path = join(directory, 's');
    if (hasStale) {
      staleSocket(path);
      chmodSync(path, 0o666);
    }
    chownSync(directory, owner, owner);
    chmodSync(directory, mode);
    process.seteuid?.(65_534);
    try {
      await expect(listenOnUnixSocket(server(), path, 0o660)).rejects.toMatchObject({ code });
    } finally {
      process.seteuid?.(0);
    }
    expect(existsSync(path)).toBe(hasStale);
  });
});

describe('a socket file that was deleted', () => {
  test('is restored with its permissions, and existing connections continue', async () => {
    const directory = join(temporaryDir(), 'd');
    const path = join(directory, 's');
    const talking = createServer((socket) => socket.on('error', () => {}).on('data', (bytes) => socket.write(bytes)));
    later(() => {
      talking.close();
    });
    const file = await listenOnUnixSocket(talking, path, 0o660);
    const before = createConnection({ path });
    later(() => {
      before.destroy();
    });
    await once(before, 'connect');
    rmSync(directory, { recursive: true });
    expect(file.isThere()).toBe(false);

    await file.restore();
    expect([file.isThere(), modeOf(path)]).toEqual([true, 0o660]);
    for (const socket of [before, createConnection({ path })]) {
      socket.write('still here');
      expect(String(await once(socket, 'data'))).toBe('still here');
      socket.destroy();
    }
  });

  test('is not restored if another agent uses the path, or if the server has stopped', async () => {
    const path = join(temporaryDir(), 's');
    const one = server();
    const file = await listenOnUnixSocket(one, path, 0o660);
    rmSync(path);
    const other = server();
    await listenOnUnixSocket(other, path, 0o660);
    expect(file.isThere()).toBe(false);
    await expect(file.restore()).rejects.toMatchObject({ code: 'socket-in-use' });
    expect([one.listening, await answerAt(path)]).toEqual([true, 'alive']);

    await new Promise((resolve) => other.close(resolve));
    await new Promise((resolve) => one.close(resolve));
    await file.restore();
    expect(existsSync(path)).toBe(false);
  });

  test('is restored later if the disk was full', async () => {
    const path = join(temporaryDir(), 's');
    const one = server();
    const file = await listenOnUnixSocket(one, path, 0o660);
    rmSync(path);
    vi.spyOn(one, 'listen').mockImplementationOnce(() => {
      process.nextTick(() => one.emit('error', Object.assign(new Error('no room'), { code: 'ENOSPC' })));
      return one;
    });
    await expect(file.restore()).rejects.toMatchObject({ code: 'socket-unusable' });
    await file.restore();
    expect([file.isThere(), await answerAt(path)]).toEqual([true, 'alive']);
  });
});

test('the file is deleted when the server closes', async () => {
  const path = join(temporaryDir(), 's');
  const one = server();
  await listenOnUnixSocket(one, path, 0o660);
  await new Promise((resolve) => one.close(resolve));
  expect(existsSync(path)).toBe(false);
});
