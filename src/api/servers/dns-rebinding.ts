// Keeps other websites from reading the API through an operator's browser.
//
// Any page can make a browser send requests to this agent, so we refuse those whose `Origin` header
// names another site. An attacker can get around that check by pointing their own domain at our
// address (DNS rebinding). The browser then takes the attacker's page and our API for the same
// site, but the `Host` header still names the attacker's domain. So we accept only host names that
// an outsider can't register: IP addresses, names without a dot, local domains, this machine's own
// name, and the names that the operator has allowed.

import type { IncomingHttpHeaders } from 'node:http';
import { hostname } from 'node:os';
import { HttpError, quoteUntrusted } from '../http-error.ts';

/** Domains of local networks, which cannot be registered publicly. */
const LOCAL_DOMAIN = /\.(localhost|local|internal|lan|home\.arpa)$/;

/**
 * Throws an HttpError unless the request's `Host` is one that we accept, and its `Origin`, if any,
 * is that same host. `allowedNames` are the DNS names that the operator has allowed.
 */
export function checkHostAndOrigin(
  { host = '', origin }: IncomingHttpHeaders,
  allowedNames: readonly string[],
): void {
  const name = host.replace(/:\d+$/, '').replace(/\.$/, '').toLowerCase();
  const isAddress = /^(\[[\da-f:.]+\]|[\d.]+)$/.test(name);
  const isAllowedHost =
    isAddress ||
    !name.includes('.') ||
    LOCAL_DOMAIN.test(name) ||
    [hostname(), ...allowedNames].some((allowed) => allowed.toLowerCase() === name);
  if (!isAllowedHost) {
    const hint = `use an address or a short name, or start the agent with --http-name ${name}`;
    throw new HttpError(
      403,
      'strange-host',
      `this agent is not called ${quoteUntrusted(name)}`,
      hint,
    );
  }
  if (origin === undefined || origin.toLowerCase() === `http://${host.toLowerCase()}`) return;
  throw new HttpError(
    403,
    'strange-origin',
    `this request comes from a web page at ${quoteUntrusted(origin)}`,
    'this API is only for programs, and for the web page that it serves',
  );
}
