// Finds the agent's socket and connects to it, for the command line, `quorate run` and the library.
//
// An agent has up to three sockets: one with full access, one for holding locks, and a read-only
// one. File permissions decide which of them a user gets.

import { accessSync, closeSync, constants, existsSync, fstatSync, openSync } from 'node:fs';
import { createConnection, type Socket } from 'node:net';
import { basename, dirname } from 'node:path';

/** Any user could create this directory first and impersonate the agent, so we check its owner. */
const DIRECTORY_IN_TMP = /^\/tmp\/quorate-(\d+)(?:\/quorate-locks)?$/;

/** The default paths, in the order that agents and clients try them. */
export function defaultSockets(
  env: Readonly<Record<string, string | undefined>>,
  uid: number,
): readonly string[] {
  const runtimeDir = env.XDG_RUNTIME_DIR;
  return [
    '/run/quorate/quorate.sock',
    ...(runtimeDir?.startsWith('/') === true ? [`${runtimeDir}/quorate/quorate.sock`] : []),
    `/tmp/quorate-${uid}/quorate.sock`,
  ];
}

/**
 * The local agent's socket: `QUORATE_SOCKET`, or the first default path that exists and is safe.
 */
export function findSocket(env: Readonly<Record<string, string | undefined>>, uid: number): string {
  const usual = defaultSockets(env, uid);
  return (
    env.QUORATE_SOCKET || (usual.find((path) => existsSync(path) && isTrusted(path)) ?? usual[0]!)
  );
}

/**
 * The most privileged of the agent's sockets that is good for `purpose` and isn't forbidden to this
 * user, or null if there is none. A socket that doesn't exist yet counts as allowed, so this works
 * while the agent is down.
 */
export function findOwnSocket(path: string, purpose: 'locks' | 'reads'): string | null {
  const paths = [path, locksPath(path), ...(purpose === 'reads' ? [readOnlyPath(path)] : [])];
  return paths.find((candidate) => !isForbidden(candidate)) ?? null;
}

/** The path of the read-only socket: `quorate.sock` → `quorate-ro.sock`. */
export function readOnlyPath(socketPath: string): string {
  return socketPath.endsWith('.sock') ? `${stem(socketPath)}-ro.sock` : `${socketPath}-ro`;
}

/**
 * The path of the socket for programs that only hold locks: `quorate.sock` →
 * `quorate-locks/quorate.sock`. It has a directory to itself, which can be mounted into a container
 * or opened up to a group.
 */
export function locksPath(socketPath: string): string {
  return `${stem(socketPath)}-locks/quorate.sock`;
}

function stem(socketPath: string): string {
  return socketPath.replace(/\.sock$/, '');
}

function isForbidden(path: string): boolean {
  try {
    accessSync(path, constants.W_OK);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EACCES';
  }
}

/**
 * Every connection to an agent is opened here. Throws an ErrnoException, or an error with code
 * `foreign-directory`.
 */
export function openSocket(path: string, timeoutMs?: number): Socket {
  const options = timeoutMs === undefined ? {} : { timeout: timeoutMs };
  if (!DIRECTORY_IN_TMP.test(dirname(path))) return createConnection({ path, ...options });
  const directory = openTrusted(dirname(path));
  try {
    // Connect through the open descriptor, so that another user can't swap the directory after our
    // check. The path is resolved before `createConnection` returns, so we can close it right away.
    // Systems without /proc have to rely on the sticky bit of /tmp.
    const safePath =
      process.platform === 'linux' ? `/proc/self/fd/${directory}/${basename(path)}` : path;
    return createConnection({ path: safePath, ...options });
  } finally {
    closeSync(directory);
  }
}

function isTrusted(path: string): boolean {
  if (!DIRECTORY_IN_TMP.test(dirname(path))) return true;
  try {
    closeSync(openTrusted(dirname(path)));
    return true;
  } catch {
    return false;
  }
}

/** Opens a directory, provided that it belongs to root or to the user whose id is in its name. */
function openTrusted(path: string): number {
  const directory = openSync(
    path,
    constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW,
  );
  const { uid } = fstatSync(directory);
  if (uid === 0 || uid === Number(DIRECTORY_IN_TMP.exec(path)?.[1])) return directory;
  closeSync(directory);
  throw Object.assign(new Error(`its directory belongs to another user (uid ${uid})`), {
    code: 'foreign-directory',
  });
}
