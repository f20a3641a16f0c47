// Sends a request with Node's own HTTP client, whatever other packages have done to node:http.
//
// Their patches are meant for the application's requests. nock and msw would send ours to
// localhost:80 or reject them, global-agent would send them to a proxy, and OpenTelemetry would
// record a span for every renewal.

import { ClientRequest, OutgoingMessage, type RequestOptions } from 'node:http';

export function unpatchedRequest(options: RequestOptions): ClientRequest {
  // Use the class that directly extends OutgoingMessage. The exported one may be nock's subclass of
  // it, or msw's Proxy.
  let { prototype } = ClientRequest;
  while (Object.getPrototypeOf(prototype) instanceof OutgoingMessage) {
    prototype = Object.getPrototypeOf(prototype);
  }
  const Original = prototype.constructor as typeof ClientRequest;
  return new Original(options);
}
