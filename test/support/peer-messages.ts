// The messages between agents, over the transport of a test.

import { PeerMessages } from '../../src/agent/peers/peer-messages.ts';
import type { SealedTransport } from '../../src/transport/index.ts';

export function messagesOver(transport: object): PeerMessages {
  return new PeerMessages({
    transport: transport as Pick<SealedTransport, 'request' | 'respond'>,
    clock: { nowMs: () => 0 as never },
    logger: {
      warn: (fields) => {
        throw new Error(`a message between agents was dropped: ${JSON.stringify(fields)}`);
      },
    },
  });
}
