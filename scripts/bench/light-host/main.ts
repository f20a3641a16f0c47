// Runs the light peers of real-fleet.ts. Their sockets have to be in another network namespace, so
// they need a process of their own.

import { Key } from '../../../src/network/encryption/index.ts';
import { type LightPeerOptions, LightPeers } from '../../../test/support/agents/light-peers.ts';

export type LightHostRequest =
  | {
      readonly kind: 'start';
      readonly key: string;
      readonly peers: readonly LightPeerOptions[];
      readonly agents: readonly string[];
    }
  | { readonly kind: 'silence'; readonly indexes: readonly number[] };

let running: LightPeers;

process.on('disconnect', () => process.exit());
process.on('message', async (request: LightHostRequest) => {
  if (request.kind === 'silence') return running.silence((i) => request.indexes.includes(i));
  const { key, peers, agents } = request;
  running = await LightPeers.start({
    count: peers.length,
    key: Key.parse(key)!,
    peer: (i) => peers[i]!,
  });
  await running.introduceTo(agents);
});
