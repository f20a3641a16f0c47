// The wire format: encodes the protocol's messages, and decides whether received bytes are valid.

export { type Decoded, decode, encode, encodeFrame } from './codec.ts';
export { PACKET_BYTES_MAX, sendMessages } from './datagrams.ts';
export { UNREADABLE_REASONS } from './fields.ts';
export { isMemberAddress } from './member-address.ts';
export { validateCommand } from './validate-command.ts';
