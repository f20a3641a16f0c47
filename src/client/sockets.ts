// Finds the socket of an agent and connects to it, for the command line, `quorate run` and `connect()`.

import { accessSync, closeSync, constants, existsSync, fstatSync, openSync } from 'node:fs';
import { createConnection, type Socket } from 'node:net';
import { basename, dirname } from 'node:path';

/** Any user could create this directory first and pretend to be the agent, so its owner is checked. */
const DIRECTORY_IN_TMP = /^\/tmp\/quorate-(\d+)(?:\/quorate-locks)?$/;

/** The default paths, in the order in which agents and clients use them. */
export function usualSockets(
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

/** The socket of the agent of this host: `QUORATE_SOCKET`, or the first default path that exists and is safe. */
export function findSocket(env: Readonly<Record<string, string | undefined>>, uid: number): string {
  const usual = usualSockets(env, uid);
  return (
    env.QUORATE_SOCKET || (usual.find((path) => existsSync(path) && isTrusted(path)) ?? usual[0]!)
  );
}

/**
 * For programs: the first socket of this agent that this user may open, also while the agent does not run. `locks`: without the one that is only
 * for reading. Null: none.
 */
export function findOwnSocket(path: string, purpose: 'locks' | 'reads'): string | null {
  const paths = [path, locksPath(path), ...(purpose === 'reads' ? [readOnlyPath(path)] : [])];
  return paths.find((one) => !isForbidden(one)) ?? null;
}

/** The path of the read-only socket: `quorate.sock` → `quorate-ro.sock`. */
export function readOnlyPath(socketPath: string): string {
  return socketPath.endsWith('.sock') ? `${stem(socketPath)}-ro.sock` : `${socketPath}-ro`;
}

/**
 * The path of the socket for programs that only hold locks: `quorate.sock` → `quorate-locks/quorate.sock`. Its own directory can be mounted in a
 * container, and be opened for a group.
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

/** All connections to an agent are opened here. Throws an ErrnoException, or an error with the code `foreign-directory`. */
export function openSocket(path: string, timeoutMs?: number): Socket {
  const options = timeoutMs === undefined ? {} : { timeout: timeoutMs };
  if (!DIRECTORY_IN_TMP.test(dirname(path))) return createConnection({ path, ...options });
  const directory = openTrusted(dirname(path));
  try {
    // Connecting through the open directory prevents that another user replaces it after the check. `connect` reads the path before it
    // returns. Other systems have no /proc. There, the sticky bit of /tmp protects the directory.
    const place =
      process.platform === 'linux' ? `/proc/self/fd/${directory}/${basename(path)}` : path;
    return createConnection({ path: place, ...options });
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

/** The owner must be root, or the user whose id is in the name of the directory. */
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
