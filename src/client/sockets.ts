// Finds the agent's socket and connects to it, for the command line, `quorate run` and the library.
//
// An agent has up to three sockets: the admin socket with full access, one for holding locks, and a
// read-only one. File permissions decide which of them a user may open.

import { accessSync, closeSync, constants, existsSync, fstatSync, openSync } from 'node:fs';
import { createConnection, type Socket } from 'node:net';
import { basename, dirname } from 'node:path';

/**
 * Matches our socket directories in /tmp, and captures the uid in their name. We must check who
 * owns such a directory, because any user could create it before the agent does, and then
 * impersonate the agent.
 */
const DIRECTORY_IN_TMP = /^\/tmp\/quorate-(\d+)(?:\/quorate-locks)?$/;

/** Returns the default socket paths, in the order that agents and clients try them. */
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
 * Returns the path of the local agent's admin socket: `QUORATE_SOCKET`, or else the first default
 * path that exists and passes `isTrusted`. If none does, returns the first default path anyway.
 */
export function findSocket(env: Readonly<Record<string, string | undefined>>, uid: number): string {
  const defaults = defaultSockets(env, uid);
  return (
    env.QUORATE_SOCKET ||
    (defaults.find((path) => existsSync(path) && isTrusted(path)) ?? defaults[0]!)
  );
}

/**
 * Returns the path of the first socket that this user may open, or null if there is none. We try
 * the admin socket, then the socket for locks, and for `reads` also the read-only socket. A missing
 * socket counts as permitted, so the caller still gets a path while the agent is down.
 */
export function findPermittedSocket(adminPath: string, purpose: 'locks' | 'reads'): string | null {
  const paths = [
    adminPath,
    locksPath(adminPath),
    ...(purpose === 'reads' ? [readOnlyPath(adminPath)] : []),
  ];
  return paths.find((candidate) => !isForbidden(candidate)) ?? null;
}

/** Returns the path of the read-only socket: `quorate.sock` → `quorate-ro.sock`. */
export function readOnlyPath(socketPath: string): string {
  return socketPath.endsWith('.sock') ? `${stem(socketPath)}-ro.sock` : `${socketPath}-ro`;
}

/**
 * Returns the path of the socket for programs that hold locks: `quorate.sock` →
 * `quorate-locks/quorate.sock`. It has its own directory, which can be mounted into a container or
 * opened up to a group.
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
 * Connects to the agent's socket at `path`. If the socket is in one of our directories in /tmp, we
 * check that directory first. We throw if we can't open it, and throw an error with the code
 * `foreign-directory` if it belongs to the wrong user.
 */
export function openSocket(path: string, timeoutMs?: number): Socket {
  const options = timeoutMs === undefined ? {} : { timeout: timeoutMs };
  if (!DIRECTORY_IN_TMP.test(dirname(path))) return createConnection({ path, ...options });
  const directoryFd = openTrustedDirectory(dirname(path));
  try {
    // Connect through the descriptor, so that another user can't swap the directory after our
    // check. We can close the descriptor right away, because `createConnection` resolves the path
    // synchronously. On systems other than Linux we use the plain path, and rely on the sticky bit
    // of /tmp to keep other users from renaming the directory.
    const safePath =
      process.platform === 'linux' ? `/proc/self/fd/${directoryFd}/${basename(path)}` : path;
    return createConnection({ path: safePath, ...options });
  } finally {
    closeSync(directoryFd);
  }
}

/** Whether the directory of `path` is trusted. We only check our directories in /tmp. */
function isTrusted(path: string): boolean {
  if (!DIRECTORY_IN_TMP.test(dirname(path))) return true;
  try {
    closeSync(openTrustedDirectory(dirname(path)));
    return true;
  } catch {
    return false;
  }
}

/**
 * Opens a directory and returns its file descriptor. Throws unless the directory belongs to root or
 * to the user whose id is in its name.
 */
function openTrustedDirectory(path: string): number {
  const directoryFd = openSync(
    path,
    constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW,
  );
  const { uid } = fstatSync(directoryFd);
  if (uid === 0 || uid === Number(DIRECTORY_IN_TMP.exec(path)?.[1])) return directoryFd;
  closeSync(directoryFd);
  throw Object.assign(new Error(`its directory belongs to another user (uid ${uid})`), {
    code: 'foreign-directory',
  });
}
