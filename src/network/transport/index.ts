// Sends and receives encrypted packets over UDP and TCP. It does not read their content.

export { EncryptedTransport, type OnRequest, type Refusal } from './encrypted.ts';
export { type OpenTransport, openTransport } from './open-transport.ts';
export { TransportError } from './transport-error.ts';
export type { ExchangeAnswer, Receiver, Transport } from './types.ts';
