// Sends a request with Node's own HTTP client, even if other packages have patched node:http.
//
// Such patches are meant for the application's requests, and would interfere with our requests to
// the agent. nock and msw would send them to localhost:80 or reject them, global-agent would send
// them to a proxy, and OpenTelemetry would record a span for every lease renewal.

import { ClientRequest, OutgoingMessage, type RequestOptions } from 'node:http';

export function unpatchedRequest(options: RequestOptions): ClientRequest {
  // The exported `ClientRequest` may be nock's subclass or msw's Proxy. Node's own class is the one
  // that directly extends `OutgoingMessage`, so we walk up the prototype chain to it.
  let { prototype } = ClientRequest;
  while (Object.getPrototypeOf(prototype) instanceof OutgoingMessage) {
    prototype = Object.getPrototypeOf(prototype);
  }
  const Original = prototype.constructor as typeof ClientRequest;
  return new Original(options);
}
