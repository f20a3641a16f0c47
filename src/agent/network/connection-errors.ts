// Explains to the operator why a request to another agent failed. A *reason* is either an error
// code of the operating system, or a code from network/transport or network/wire.

const NO_ANSWER = 'no answer: is there a firewall, or is the host down?';
const RESET = 'the connection was reset';
const BLOCKED_HERE = 'this host blocks the connection: is there a firewall?';
const UNREADABLE = 'its answer cannot be read: is that an agent?';

const MESSAGES: Readonly<Record<string, string>> = {
  timeout: NO_ANSWER,
  ETIMEDOUT: NO_ANSWER,
  slow: 'it accepted the connection, but did not answer in time',
  ECONNREFUSED: 'connection refused: no agent is listening there',
  ECONNRESET: RESET,
  EPIPE: RESET,
  closed: 'the connection was closed without an answer: is that an agent?',
  EHOSTUNREACH: 'the host cannot be reached: is it down, or is there no route?',
  ENETUNREACH: 'this host has no route to it',
  EADDRNOTAVAIL: 'the local address no longer exists',
  EINVAL: 'there is no route from the local address',
  EACCES: BLOCKED_HERE,
  EPERM: BLOCKED_HERE,
  EMFILE: 'this process has no file descriptor left',
  ENFILE: 'this host has no file descriptor left',
  'unsuitable-address': 'this cannot be the address of an agent',
  'unknown-protocol': UNREADABLE,
  'too-short': UNREADABLE,
  'too-long': UNREADABLE,
  excess: UNREADABLE,
  malformed: UNREADABLE,
  'out-of-bounds': UNREADABLE,
  'unknown-key': 'it uses a different key',
  forged: 'the packet was damaged',
  'unsupported-version': 'the agent there uses another version of the protocol',
  'unknown-kind': 'the agent there uses a newer version of the protocol',
};

/** The errors that a firewall or a dead host would cause. */
const SILENCE_REASONS: ReadonlySet<string> = new Set([
  'timeout',
  'ETIMEDOUT',
  'EHOSTUNREACH',
  'ENETUNREACH',
]);

export function describeConnectionError(reason: string): string {
  return MESSAGES[reason] ?? `the request failed (${reason})`;
}

/** Whether the reason means that the host did not answer at all. */
export function isSilence(reason: string): boolean {
  return SILENCE_REASONS.has(reason);
}
