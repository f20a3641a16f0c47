// Sends and receives encrypted packets over UDP and TCP. It does not read their content.

export { canonicalAddress } from './address.ts';
export { type OpenTransport, openTransport } from './open.ts';
export { type OnRequest, type Refusal, type RequestChannel, SealedTransport } from './sealed.ts';
export { TransportError } from './transport-error.ts';
export type { ExchangeAnswer, Receiver, Transport } from './types.ts';
