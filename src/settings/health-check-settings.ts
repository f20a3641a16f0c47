// Parses health checks for services and tags. agent/checks/run-check.ts runs them.

import { invalid, ok, type ParseResult } from '../base/parse-result.ts';

/** What a health check does: run a shell command, request a URL, or open a TCP connection. */
export type CheckTest =
  | { readonly kind: 'shell'; readonly text: string }
  | { readonly kind: 'http'; readonly url: string }
  | { readonly kind: 'tcp'; readonly host: string; readonly port: number };

/**
 * The limits and the default for `check-every`, the interval between checks. There is a minimum
 * because each check may start one or two processes.
 */
export const CHECK_EVERY_MS = { min: 100, default: 5000, max: 24 * 3_600_000 };
/**
 * How many times in a row a check must fail before we act on it. A service can override this with
 * `check-fails`.
 */
export const CHECK_FAILURE_THRESHOLD = 3;

/**
 * Parses a health check: an http, https or tcp URL, or else a shell command. We reject other URLs,
 * and also a bare HOST:PORT, which is most likely a URL without its protocol.
 */
export function parseCheck(text: string): ParseResult<CheckTest> {
  if (/^[\w.-]+:\d+(\/|$)/.test(text)) {
    return invalid(
      `'${text}' does not say which protocol to use`,
      `http://${text} or tcp://HOST:PORT`,
    );
  }
  if (!/^\w+:\//.test(text)) return ok({ kind: 'shell', text });
  const { protocol, hostname, port } = URL.canParse(text)
    ? new URL(text)
    : { protocol: '', hostname: '', port: '' };
  if (protocol === 'http:' || protocol === 'https:') return ok({ kind: 'http', url: text });
  // Remove the brackets around an IPv6 address, which a socket doesn't accept.
  if (protocol === 'tcp:' && hostname !== '' && Number(port) > 0) {
    return {
      kind: 'ok',
      value: { kind: 'tcp', host: hostname.replace(/[[\]]/g, ''), port: Number(port) },
    };
  }
  return invalid(
    `'${text}' cannot be checked`,
    'for example: http://localhost:8080/health, tcp://localhost:5432',
  );
}
