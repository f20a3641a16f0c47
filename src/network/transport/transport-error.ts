// Thrown if a socket cannot be bound when an agent starts. The agent turns it into a message for the user.

export type Protocol = 'udp' | 'tcp';

export class TransportError extends Error {
  override readonly name = 'TransportError';
  /** The error code of the operating system: EADDRINUSE, EADDRNOTAVAIL, EACCES, … */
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
