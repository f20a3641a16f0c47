// The packet filter behind POST /v1/dev/partition, which can drop traffic in either direction.

import { beforeEach, expect, test, vi } from 'vitest';
import { SimulatedPartition } from '../../../src/agent/network/partition.ts';
import type { Transport } from '../../../src/network/transport/index.ts';
import { encodeFrame } from '../../../src/network/wire/index.ts';
import type { Address, Message } from '../../../src/quorum/index.ts';
import { CLUSTER, envelopeOf } from '../../simulator/script/raw-peer.ts';
import { addressOf } from '../../support/data/members.ts';
import { MemoryNetwork } from '../../support/fakes/memory-network.ts';

const NEAR = addressOf(1);
const FAR = addressOf(2);

let partition: SimulatedPartition;
let peers: ReadonlyMap<Address, Transport>;
let arrived: string[];

beforeEach(() => {
  const network = new MemoryNetwork(
    { schedule: (_, run) => run() },
    { datagram: () => [0], exchange: () => 0 },
  );
  const listen = (transport: Transport, name: string): Transport => {
    transport.listen({
      datagram: (from) => arrived.push(`${from} > ${name}`),
      request: (from, bytes, answer) => {
        arrived.push(`${from} asks ${name}`);
        answer(bytes);
      },
    });
    return transport;
  };
  arrived = [];
  partition = new SimulatedPartition(network.open(addressOf(0)));
  listen(partition, 'self');
  peers = new Map([NEAR, FAR].map((peer) => [peer, listen(network.open(peer), peer)]));
});

/** Sends every kind of packet in both directions, and returns the ones that arrive. */
function exchanged(): string[] {
  const failed = vi.fn();
  for (const [peer, transport] of peers) {
    const sync: Message = { kind: 'sync', clusterId: CLUSTER, address: peer, stateHash: 0 };
    const bytes = encodeFrame(envelopeOf({ lo: 1, hi: 1 }, 1, sync));
    partition.send(peer, bytes);
    partition.exchange(peer, bytes, 0, failed);
    transport.send(addressOf(0), bytes);
    transport.exchange(addressOf(0), bytes, 0, failed);
  }
  return arrived.splice(0).map((line) => line.replace(addressOf(0), 'self'));
}

const withNear = [`self > ${NEAR}`, `self asks ${NEAR}`, `${NEAR} > self`, `${NEAR} asks self`];
const withFar = [`self > ${FAR}`, `self asks ${FAR}`, `${FAR} > self`, `${FAR} asks self`];

test('a partition drops all packets of these members, and an empty one heals it', () => {
  expect(exchanged()).toEqual([...withNear, ...withFar]);
  partition.setBlocked({ dropIn: new Set([FAR]), dropOut: new Set([FAR]) });
  expect(exchanged()).toEqual(withNear);
  partition.setBlocked({ dropIn: new Set(), dropOut: new Set() });
  expect(exchanged()).toEqual([...withNear, ...withFar]);
});

test('datagrams can be dropped in one direction, while TCP needs both', () => {
  partition.setBlocked({ dropIn: new Set([FAR]), dropOut: new Set() });
  expect(exchanged()).toEqual([...withNear, `self > ${FAR}`]);
  partition.setBlocked({ dropIn: new Set(), dropOut: new Set([FAR]) });
  expect(exchanged()).toEqual([...withNear, `${FAR} > self`]);
});
