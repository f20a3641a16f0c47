// Runs a health check once. It passes if a command exits with 0, an HTTP request succeeds, or a TCP
// port accepts a connection.

import http from 'node:http';
import { connect } from 'node:net';
import type { Duplex, Writable } from 'node:stream';
import { describeCode } from '../../base/errors.ts';
import type { CheckTest } from '../../settings/check-settings.ts';
import { startShortCommand } from './short-command.ts';

export interface CheckFailure {
  /** Shown on all hosts. */
  readonly reason: string;
  /** What the command printed. It may contain secrets, so only this host's admins get to see it. */
  readonly output: readonly string[];
}

export interface CheckRun {
  /** Null if the check passed. */
  readonly ended: Promise<CheckFailure | null>;
  kill(): void;
}

const KILL_GRACE_MS = 1000;
const OUTPUT_LINES = 10;
const RESPONSE_BYTES_MAX = 64 * 1024;
/**
 * Reads the command from standard input. It may contain secrets, and any user can see arguments.
 */
const SHELL = ['/bin/sh', '-c', 'command=$(cat) && exec </dev/null && eval "$command"'];

/** `launcher` is a command prefix, such as `env -i`, through which a shell check is started. */
export function startCheck(
  test: CheckTest,
  timeoutMs: number,
  launcher: readonly string[] = [],
): CheckRun {
  switch (test.kind) {
    case 'http':
      return checkHttp(test.url, timeoutMs);
    case 'tcp': {
      const socket = connect(test.port, test.host);
      return awaitResult(socket, timeoutMs, (passed) =>
        socket.once('connect', () => {
          passed(null);
          socket.end();
        }),
      );
    }
    case 'shell': {
      const { ended, kill } = startShortCommand([...launcher, ...SHELL], {
        env: {},
        stdin: test.text,
        timeoutMs,
        graceMs: KILL_GRACE_MS,
      });
      const linesOf = (text: string): string[] =>
        text
          .split('\n')
          .filter((line) => line.trim() !== '')
          .slice(-OUTPUT_LINES);
      return {
        ended: ended.then(({ kind, reason, output }) =>
          kind === 'done' ? null : { reason, output: linesOf(output) },
        ),
        kill,
      };
    }
  }
}

/** Redirects count as success, as they do for most load balancers. */
function checkHttp(url: string, timeoutMs: number): CheckRun {
  // Most agents never need TLS, so they don't pay for loading it.
  const { get } = /^https:/i.test(url) ? process.getBuiltinModule('node:https') : http;
  let request: http.ClientRequest;
  try {
    request = get(url, { agent: false });
  } catch (thrown) {
    // A URL can parse and still be unusable, for example with a bare % in its password.
    return {
      ended: Promise.resolve({ reason: describeCode(thrown), output: [] }),
      kill: () => {},
    };
  }
  return awaitResult(request, timeoutMs, (ended) => {
    request.once('response', (response) => {
      const { statusCode = 0, statusMessage = '' } = response;
      const isHealthy = statusCode >= 200 && statusCode < 400;
      ended(isHealthy ? null : `it answered ${statusCode} ${statusMessage}`.trimEnd());
      response.on('error', () => {}).resume();
    });
    // Parsing an endless body, or endless 1xx responses, would keep us too busy to renew leases.
    // Hanging up after the final status has arrived doesn't change the result.
    request.once('socket', (socket) =>
      socket.on('data', () => {
        if (socket.bytesRead <= RESPONSE_BYTES_MAX) return;
        ended(`it sent ${RESPONSE_BYTES_MAX / 1024} KiB without a final status`);
        request.destroy();
      }),
    );
  });
}

/** Runs a network check. The first of a result, an error, a close or the timeout decides it. */
function awaitResult(
  stream: Duplex | Writable,
  timeoutMs: number,
  listen: (ended: (problem: string | null) => void) => void,
): CheckRun {
  const ended = new Promise<string | null>((resolve) => {
    const timer = setTimeout(() => {
      resolve(`no answer within ${timeoutMs / 1000} s`);
      stream.destroy();
    }, timeoutMs);
    stream.on('error', (error) => resolve(describeCode(error)));
    stream.once('close', () => {
      clearTimeout(timer);
      resolve('the connection was closed without an answer');
    });
    listen(resolve);
  });
  return {
    ended: ended.then((reason) => (reason === null ? null : { reason, output: [] })),
    kill: () => {
      stream.destroy();
    },
  };
}
