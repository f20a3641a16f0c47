// Carries encrypted packets over UDP and TCP, without knowing what is in them.

export { TRANSPORT_ERROR_REASONS, type Traffic } from './counters.ts';
export { EncryptedTransport, type OnRequest, type PacketRefusal } from './encrypted.ts';
export { type OpenTransport, openTransport } from './open-transport.ts';
export { TransportError } from './transport-error.ts';
export type { ExchangeAnswer, Receiver, Transport } from './types.ts';
