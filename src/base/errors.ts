// Errors caused by the machine or its settings rather than by a bug, such as a full disk. Each
// carries a code, which the command line maps to an exit code, and a hint for the operator.

export type OperationalCode =
  | 'lock-slots-differ'
  | 'address-in-use'
  | 'address-unavailable'
  | 'permission-denied'
  | 'socket-in-use'
  | 'socket-path-too-long'
  | 'socket-unusable'
  | 'state-unwritable'
  | 'state-unreadable'
  | 'state-locked'
  | 'config-invalid'
  | 'key-missing'
  | 'key-unusable'
  | 'key-refused'
  | 'usage'
  | 'superseded';

export class OperationalError extends Error {
  override readonly name = 'OperationalError';
  readonly code: OperationalCode;
  /** What the operator should do next: a sentence or a command. */
  readonly hint: string;

  /** `message` says what the agent tried to do, with which value, and what went wrong. */
  constructor(code: OperationalCode, message: string, hint: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
    this.hint = hint;
  }
}

const ERRNO_DESCRIPTIONS: Readonly<Record<string, string>> = {
  EACCES: 'permission denied',
  EPERM: 'operation not permitted',
  EROFS: 'the file system is read-only',
  ENOSPC: 'no space is left on the device',
  EDQUOT: 'the disk quota is used up',
  EIO: 'the device reported an input/output error',
  ENOTDIR: 'a part of the path is not a directory',
  EISDIR: 'it is a directory',
  ENOENT: 'it does not exist',
  EEXIST: 'it already exists and is something else',
  ELOOP: 'too many symbolic links',
  ENAMETOOLONG: 'the path is too long',
  EMFILE: 'this process has no file descriptor left',
  ENFILE: 'the system has no file descriptor left',
  EOPNOTSUPP: 'the file system does not support it',
  ECONNREFUSED: 'connection refused',
  ECONNRESET: 'the connection was reset',
  ENETUNREACH: 'the network is unreachable',
  EHOSTUNREACH: 'the host is unreachable',
  EADDRNOTAVAIL: 'this host does not have the address',
  ENOTFOUND: 'the host name does not exist',
  EAI_AGAIN: 'no name server answered',
};

/** How an agent's run ended. */
export interface AgentExit {
  readonly code: number;
  /** The reason for a nonzero exit code. Empty after a clean stop. */
  readonly message: string;
  /** What the operator should do next. It may be empty. */
  readonly hint: string;
  /**
   * Set if the agent has to restart within the same process. That happens when it moves to another
   * cluster, or after `quorate voters recover` has replaced a lost majority (R11 in
   * quorum/RULES.md).
   */
  readonly mustRestart?: true;
}

/** Returns the `code` of a system error, or `''`. */
export function errnoOf(thrown: unknown): string {
  return thrown instanceof Error && 'code' in thrown && typeof thrown.code === 'string'
    ? thrown.code
    : '';
}

/** Describes an error as in `permission denied (EACCES)`. Falls back to the error's message. */
export function describeErrno(thrown: unknown): string {
  const code = errnoOf(thrown);
  const description = ERRNO_DESCRIPTIONS[code];
  if (description !== undefined) return `${description} (${code})`;
  return thrown instanceof Error ? thrown.message : String(thrown);
}

/**
 * Like `describeErrno`, but never uses the error's message. The message may quote a URL or a
 * command, and either of those can contain a password.
 */
export function describeWithoutMessage(thrown: unknown): string {
  const code = errnoOf(thrown);
  if (code in ERRNO_DESCRIPTIONS) return describeErrno(thrown);
  return code === '' ? 'it is malformed' : `error ${code}`;
}
