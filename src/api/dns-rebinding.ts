// Protects the HTTP server from web pages of other origins and from DNS rebinding. A page can make the browser of an operator send requests
// to this agent, but the headers `Host` and `Origin` reveal that. An attacker can point their own DNS name to this address, so only IP
// addresses, short names and names of local networks are accepted as `Host`.

import type { IncomingHttpHeaders } from 'node:http';
import { hostname } from 'node:os';
import { HttpError, quoted } from './http-error.ts';

/** Domains of local networks, which cannot be registered publicly. */
const LOCAL = /\.(localhost|local|internal|lan|home\.arpa)$/;

/** Throws an HttpError. `names`: DNS names that the operator allows. */
export function refuseOtherOrigins(
  { host = '', origin }: IncomingHttpHeaders,
  names: readonly string[],
): void {
  const name = host.replace(/:\d+$/, '').replace(/\.$/, '').toLowerCase();
  const isAddress = /^(\[[\da-f:.]+\]|[\d.]+)$/.test(name);
  const isOurs =
    isAddress ||
    !name.includes('.') ||
    LOCAL.test(name) ||
    [hostname(), ...names].some((one) => one.toLowerCase() === name);
  if (!isOurs) {
    const hint = `use an address or a short name, or start the agent with --http-name ${name}`;
    throw new HttpError(403, 'strange-host', `this agent is not called ${quoted(name)}`, hint);
  }
  if (origin === undefined || origin.toLowerCase() === `http://${host.toLowerCase()}`) return;
  throw new HttpError(
    403,
    'strange-origin',
    `a web page of ${quoted(origin)} asks`,
    'only programs and the page of this agent can use this API',
  );
}
