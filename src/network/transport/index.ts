// Sends and receives encrypted packets over UDP and TCP. It does not read their content.

export { type OpenTransport, openTransport } from './open-transport.ts';
export { type OnRequest, type Refusal, EncryptedTransport } from './encrypted.ts';
export { TransportError } from './transport-error.ts';
export type { ExchangeAnswer, Receiver, Transport } from './types.ts';
