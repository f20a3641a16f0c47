// Runs a health check once: a command that exits with 0, an HTTP request that succeeds, or a TCP port that accepts connections.

import { get } from 'node:http';
import { connect } from 'node:net';
import type { Duplex, Writable } from 'node:stream';
import { startHook } from '../../agent/index.ts';
import { describeErrno } from '../../base/errors.ts';
import { type Read, wrong } from '../../base/read.ts';

export type CheckTest =
  | { readonly kind: 'shell'; readonly text: string }
  | { readonly kind: 'http'; readonly url: string }
  | { readonly kind: 'tcp'; readonly host: string; readonly port: number };

/** Each run of a check starts one or two processes. */
export const CHECK_EVERY_MS = { min: 100, usual: 5000, max: 24 * 3_600_000 };
/** The number of consecutive failures. */
export const CHECK_FAILS = 3;

export interface ProbeFailure {
  /** Shown on all hosts. */
  readonly reason: string;
  /** What a command has printed. It can contain secrets, so it is only shown to the administrators of this host. */
  readonly output: readonly string[];
}

export interface ProbeRun {
  /** Null if the check passed. */
  readonly ended: Promise<ProbeFailure | null>;
  kill(): void;
}

const KILL_GRACE_MS = 1000;
const OUTPUT_LINES = 10;

export function startProbe(test: CheckTest, timeoutMs: number): ProbeRun {
  switch (test.kind) {
    case 'http':
      return askHttp(test.url, timeoutMs);
    case 'tcp': {
      const socket = connect(test.port, test.host);
      return answerOf(socket, timeoutMs, (passed) =>
        socket.once('connect', () => {
          passed(null);
          socket.end();
        }),
      );
    }
    case 'shell': {
      const { ended, kill } = startHook(test, { env: {}, stdin: '', timeoutMs, graceMs: KILL_GRACE_MS });
      const linesOf = (text: string): string[] => text.trimEnd().split('\n').slice(-OUTPUT_LINES);
      return { ended: ended.then(({ kind, reason, output }) => (kind === 'done' ? null : { reason, output: linesOf(output) })), kill };
    }
  }
}

/** Reads a check of a URL. Returns null if the text is a command. */
export function readAddressToTest(text: string): Read<CheckTest> | null {
  if (/^[\w.-]+:\d+(\/|$)/.test(text)) return wrong(`'${text}' does not say which protocol to use`, `http://${text} or tcp://HOST:PORT`);
  if (!/^\w+:\//.test(text)) return null;
  const { protocol, hostname, port } = URL.canParse(text) ? new URL(text) : { protocol: '', hostname: '', port: '' };
  if (protocol === 'https:') return wrong(`'${text}': health checks do not support HTTPS`, `use a command: curl -sf ${text}`);
  if (protocol === 'http:') return { kind: 'read', value: { kind: 'http', url: text } };
  // The brackets belong to an IPv6 address.
  if (protocol === 'tcp:' && hostname !== '' && Number(port) > 0)
    return { kind: 'read', value: { kind: 'tcp', host: hostname.replace(/[[\]]/g, ''), port: Number(port) } };
  return wrong(`'${text}' cannot be checked`, 'for example: http://localhost:8080/health, tcp://localhost:5432');
}

/** Like load balancers, it accepts redirections. */
function askHttp(url: string, timeoutMs: number): ProbeRun {
  const request = get(url, { agent: false });
  return answerOf(request, timeoutMs, (ended) =>
    request.once('response', (response) => {
      const { statusCode = 0, statusMessage = '' } = response;
      ended(statusCode >= 200 && statusCode < 400 ? null : `it answered ${statusCode} ${statusMessage}`.trimEnd());
      response.on('error', () => {}).resume();
    }),
  );
}

function answerOf(stream: Duplex | Writable, timeoutMs: number, listen: (ended: (problem: string | null) => void) => void): ProbeRun {
  const ended = new Promise<string | null>((resolve) => {
    const timer = setTimeout(() => stream.destroy(new Error(`no answer within ${timeoutMs / 1000} s`)), timeoutMs);
    stream.on('error', (error) => resolve(describeErrno(error)));
    stream.once('close', () => {
      clearTimeout(timer);
      resolve('the connection was closed without an answer');
    });
    listen(resolve);
  });
  return { ended: ended.then((reason) => (reason === null ? null : { reason, output: [] })), kill: () => void stream.destroy() };
}
