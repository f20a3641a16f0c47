// Thrown when a socket can't be bound at startup. The agent turns it into advice for the user.

export type Protocol = 'udp' | 'tcp';

export class TransportError extends Error {
  override readonly name = 'TransportError';
  /** The OS error code, such as EADDRINUSE, EADDRNOTAVAIL or EACCES. */
  readonly code: string;
  readonly protocol: Protocol;
  readonly address: string;

  constructor(code: string, protocol: Protocol, address: string, options?: ErrorOptions) {
    super(`cannot bind ${protocol.toUpperCase()} ${address}: ${code}`, options);
    this.code = code;
    this.protocol = protocol;
    this.address = address;
  }
}
