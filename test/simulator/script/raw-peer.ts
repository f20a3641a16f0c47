// A bare socket in a simulated cluster, which sends crafted packets and records what comes back.

import { decode, encodeFrame } from '../../../src/network/wire/index.ts';
import {
  type Address,
  type ClusterId,
  clusterHashOf,
  type Envelope,
  type Hello,
  type Incarnation,
  type MemberInfo,
  type NodeId,
  type RunNonce,
} from '../../../src/quorum/index.ts';
import type { MemoryTransport } from '../../support/fakes/memory-network.ts';

/** The default cluster id of simulated agents and crafted packets. */
export const CLUSTER = 'c'.repeat(32) as ClusterId;

export class RawPeer {
  readonly #transport: MemoryTransport;
  /** Every message that has arrived by datagram. */
  readonly received: Envelope[] = [];

  /**
   * Listens on `transport`. `answer` returns the reply to a TCP request. If `answer` is null or
   * returns null, the peer doesn't reply.
   */
  constructor(transport: MemoryTransport, answer: ((request: Envelope) => Envelope | null) | null) {
    this.#transport = transport;
    transport.listen({
      datagram: (_from, bytes) => {
        this.received.push(...decode(bytes).envelopes);
      },
      request: (_from, bytes, reply) => {
        const [request] = decode(bytes).envelopes;
        const envelope = request === undefined || answer === null ? null : answer(request);
        if (envelope !== null) reply(encodeFrame(envelope));
      },
    });
  }

  /** Sends a message that claims to come from the process `sender`, with this heartbeat counter. */
  send(to: Address, sender: Incarnation, counter: number, message: Envelope['message']): void {
    this.#transport.send(to, encodeFrame(envelopeOf(sender, counter, message)));
  }
}

/** Builds the hello message with which a process introduces itself. */
export function helloFrom(
  id: NodeId,
  nonce: RunNonce,
  info: MemberInfo,
  clusterId: ClusterId = CLUSTER,
): Hello {
  const cluster = {
    clusterId,
    hasFormed: true,
    ageMs: 0,
    hasBaseLease: false,
    mayRun: false,
    silentMs: 0,
  };
  return {
    kind: 'hello',
    wantsAnswer: true,
    clusterName: 'default',
    cluster,
    id,
    nonce,
    info,
    endedSession: 0,
  };
}

/** Wraps a message in the header that a member of the default cluster would send. */
export function envelopeOf(
  sender: Incarnation,
  counter: number,
  message: Envelope['message'],
): Envelope {
  return {
    clusterHash: clusterHashOf(CLUSTER),
    sender,
    counter,
    load: 0,
    stateVersion: 0,
    message,
  };
}
