// Finds the agent's socket and connects to it, for the command line, `quorate run` and the library.
//
// An agent has up to three sockets: the admin socket with full access, one for holding locks, and a
// read-only one. `findSocket` decides which agent is meant, and file permissions then decide which
// of that agent's sockets a user may open. A *real* agent is one that runs without `--dev`.

import { accessSync, closeSync, constants, existsSync, fstatSync, openSync } from 'node:fs';
import { createConnection, type Socket } from 'node:net';
import { basename, dirname, resolve } from 'node:path';

/**
 * Matches our socket directories in /tmp, and captures the uid in their name. We must check who
 * owns such a directory, because any user could create it before the agent does, and then
 * impersonate the agent.
 */
const DIRECTORY_IN_TMP = /^\/tmp\/quorate-(\d+)(?:-dev)?(?:\/quorate-locks)?$/;

/** The directory for a real agent's settings and key. Unlike /run, it survives a reboot. */
const CONFIG_DIRECTORY = '/etc/quorate';

/** The socket of an installed agent. */
const SYSTEM_SOCKET = '/run/quorate/quorate.sock';

/** Returns the default socket paths of a real agent, in order of preference. */
export function defaultSockets(
  env: Readonly<Record<string, string | undefined>>,
  uid: number,
): readonly string[] {
  const runtimeDir = env.XDG_RUNTIME_DIR;
  return [
    SYSTEM_SOCKET,
    ...(runtimeDir?.startsWith('/') === true ? [`${runtimeDir}/quorate/quorate.sock`] : []),
    `/tmp/quorate-${uid}/quorate.sock`,
  ];
}

/**
 * Returns the default socket path of a `--dev` agent. It has a directory of its own, so that it
 * can't take the place of a real agent that is down, and leaves nothing that looks like one.
 */
export function devSocket(uid: number): string {
  return `/tmp/quorate-${uid}-dev/quorate.sock`;
}

/** Whether `path` is the socket of an agent that is configured on this host, running or not. */
export function isInstalledAgentSocket(path: string): boolean {
  // /var/run is another name of /run.
  const isSystemSocket = [SYSTEM_SOCKET, `/var${SYSTEM_SOCKET}`].includes(resolve(path));
  return isSystemSocket && existsSync(`${CONFIG_DIRECTORY}/quorate.toml`);
}

/** The admin socket of the agent that a client should talk to. */
export interface ChosenSocket {
  readonly path: string;
  readonly from: 'option' | 'QUORATE_SOCKET' | 'default';
}

/**
 * Decides which agent is meant, for every command and for the library. That is the one at
 * `socketOption`, or else at `QUORATE_SOCKET`, or else this host's real agent. We only choose a
 * `--dev` agent if there is no sign of a real one.
 *
 * The choice never depends on whether an agent answers, and callers must not try another agent if
 * this one is down or refuses them. Suppose that host B holds the lock `billing`, while the agent
 * on host A restarts. A `--dev` agent on A knows nothing of B, and would grant `billing` again.
 */
export function findSocket(
  socketOption: string | undefined,
  env: Readonly<Record<string, string | undefined>>,
  uid: number,
): ChosenSocket {
  if (socketOption !== undefined) return { path: socketOption, from: 'option' };
  if (env.QUORATE_SOCKET) return { path: env.QUORATE_SOCKET, from: 'QUORATE_SOCKET' };

  // We look for the directory, because an agent removes its socket when it stops, and because this
  // user may not be allowed to look inside. A cron job has no XDG_RUNTIME_DIR, but must find the
  // same agent as its user's shell, so we also look where that variable usually points.
  const userSocket = `/run/user/${uid}/quorate/quorate.sock`;
  const defaults = defaultSockets(env, uid).toSpliced(-1, 0, userSocket);
  const realPath = defaults.find((path) => existsSync(dirname(path)));
  if (realPath !== undefined) return { path: realPath, from: 'default' };
  const isDevMeant = !existsSync(CONFIG_DIRECTORY) && existsSync(devSocket(uid));
  return { path: isDevMeant ? devSocket(uid) : SYSTEM_SOCKET, from: 'default' };
}

/**
 * Returns a function that calls `findSocket` anew each time, for a program that may start before
 * its agent does. Once it has found a real agent, it never chooses a `--dev` one, even if the real
 * agent is uninstalled while the program waits for a lock.
 */
export function socketFinder(socketOption: string | undefined): () => string {
  let realPath: string | null = null;
  return () => {
    const uid = process.getuid?.() ?? 0;
    const { path, from } = findSocket(socketOption, process.env, uid);
    if (from !== 'default') return path;
    if (path === devSocket(uid)) return realPath ?? path;
    if (existsSync(dirname(path)) || existsSync(CONFIG_DIRECTORY)) realPath = path;
    return path;
  };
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
