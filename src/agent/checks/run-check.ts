// Runs a health check once. It passes if a command exits with 0, an HTTP request succeeds, or a TCP
// port accepts a connection.

import http from 'node:http';
import { connect } from 'node:net';
import type { Duplex, Writable } from 'node:stream';
import { describeWithoutMessage } from '../../base/errors.ts';
import type { CheckTest } from '../../settings/health-check-settings.ts';
import { startShortCommand } from './short-command.ts';

export interface CheckFailure {
  /** Why the check failed. This text is shown on all hosts. */
  readonly reason: string;
  /**
   * The command's last few lines of output, of which we only capture the first 8 KiB. The lines may
   * contain secrets, so only this host's admins get to see them.
   */
  readonly output: readonly string[];
}

export interface CheckRun {
  /** Resolves with the failure, or with null if the check passed. */
  readonly ended: Promise<CheckFailure | null>;
  kill(): void;
}

/** The time from SIGTERM to SIGKILL for a command that has timed out. */
const KILL_GRACE_MS = 1000;
const OUTPUT_LINES_MAX = 10;
/** We hang up on an HTTP server once it has sent more than this. */
const RESPONSE_BYTES_MAX = 64 * 1024;
/**
 * A shell that reads its command from standard input. The command may contain secrets, so we don't
 * pass it as an argument, which any user could see.
 */
const SHELL_READING_STDIN = [
  '/bin/sh',
  '-c',
  'command=$(cat) && exec </dev/null && eval "$command"',
];

/**
 * Starts a check, which fails if it takes longer than `timeoutMs`. A shell check's command is
 * prefixed with `launcher`, such as `env -i`.
 */
export function startCheck(
  test: CheckTest,
  timeoutMs: number,
  launcher: readonly string[] = [],
): CheckRun {
  switch (test.kind) {
    case 'http':
      return startHttpCheck(test.url, timeoutMs);
    case 'tcp': {
      const socket = connect(test.port, test.host);
      return watchNetworkCheck(socket, timeoutMs, (settle) =>
        socket.once('connect', () => {
          settle(null);
          socket.end();
        }),
      );
    }
    case 'shell': {
      const { ended, kill } = startShortCommand([...launcher, ...SHELL_READING_STDIN], {
        env: {},
        stdin: test.text,
        timeoutMs,
        graceMs: KILL_GRACE_MS,
      });
      const lastLinesOf = (text: string): string[] =>
        text
          .split('\n')
          .filter((line) => line.trim() !== '')
          .slice(-OUTPUT_LINES_MAX);
      return {
        ended: ended.then(({ kind, reason, output }) =>
          kind === 'done' ? null : { reason, output: lastLinesOf(output) },
        ),
        kill,
      };
    }
  }
}

/**
 * Starts a check that passes if a GET request is answered with a 2xx or 3xx status. Redirects count
 * as success, as they do for most load balancers.
 */
function startHttpCheck(url: string, timeoutMs: number): CheckRun {
  // Most agents never need TLS, so we only load it for an HTTPS check.
  const { get } = /^https:/i.test(url) ? process.getBuiltinModule('node:https') : http;
  let request: http.ClientRequest;
  try {
    request = get(url, { agent: false });
  } catch (thrown) {
    // A URL can parse and still be unusable, for example with a bare % in its password.
    return {
      ended: Promise.resolve({ reason: describeWithoutMessage(thrown), output: [] }),
      kill: () => {},
    };
  }
  return watchNetworkCheck(request, timeoutMs, (settle) => {
    request.once('response', (response) => {
      const { statusCode = 0, statusMessage = '' } = response;
      const isHealthy = statusCode >= 200 && statusCode < 400;
      settle(isHealthy ? null : `it answered ${statusCode} ${statusMessage}`.trimEnd());
      response.on('error', () => {}).resume();
    });
    // Hang up on a long response. Parsing an endless body, or endless 1xx responses, would keep us
    // too busy to renew leases. If the final status has arrived, its result still counts.
    request.once('socket', (socket) =>
      socket.on('data', () => {
        if (socket.bytesRead <= RESPONSE_BYTES_MAX) return;
        settle(`it sent ${RESPONSE_BYTES_MAX / 1024} KiB without a final status`);
        request.destroy();
      }),
    );
  });
}

/**
 * Waits for the outcome of a network check. `addListeners` must arrange a call to `settle`, with
 * null for success or with the reason for a failure. The check also fails if the stream has an
 * error, closes or times out before that call.
 */
function watchNetworkCheck(
  stream: Duplex | Writable,
  timeoutMs: number,
  addListeners: (settle: (problem: string | null) => void) => void,
): CheckRun {
  const ended = new Promise<string | null>((resolve) => {
    const timer = setTimeout(() => {
      resolve(`no answer within ${timeoutMs / 1000} s`);
      stream.destroy();
    }, timeoutMs);
    stream.on('error', (error) => resolve(describeWithoutMessage(error)));
    stream.once('close', () => {
      clearTimeout(timer);
      resolve('the connection was closed without an answer');
    });
    addListeners(resolve);
  });
  return {
    ended: ended.then((reason) => (reason === null ? null : { reason, output: [] })),
    kill: () => {
      stream.destroy();
    },
  };
}
