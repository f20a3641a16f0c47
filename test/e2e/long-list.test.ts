// A real voter whose list has a thousand rows.
//
// @module-tag slow

import { expect, onTestFinished, test } from 'vitest';
import { newLab } from '../support/agents/lab.ts';
import { LightPeers } from '../support/agents/light-peers.ts';
import { hasHeaders, openRawConnection } from '../support/fakes/api-server.ts';

const PEER_COUNT = 1000;
const TARGETS = [
  '/v1/members',
  '/v1/overview',
  '/v1/members',
  '/v1/overview',
  '/v1/status',
  '/metrics',
];

test('a voter keeps its lease while a crowd reads and follows its list', async () => {
  const lab = newLab({ hasStateInMemory: true });
  const voters = await lab.cluster(3);
  const [voter] = voters;
  const peers = await LightPeers.start({
    count: PEER_COUNT,
    peer: (i) => ({ tags: { rack: `${i % 100}`, row: `${Math.floor(i / 100)}` } }),
  });

  onTestFinished(() => peers.close());
  await peers.introduceTo([voter.bind]);
  for (const agent of voters) {
    await agent.until(
      'lists every peer',
      ({ memberCounts }) => memberCounts.alive === PEER_COUNT + 3,
    );
  }
  const selected = await voter.run(
    'members',
    '--tag',
    'rack=7',
    '--tag',
    'row=3',
    '--format',
    '{name}',
  );
  expect(selected.stdout).toBe('peer-307\n');

  // We connect first, so that the readers can all ask at the same moment.
  const readers = Array.from({ length: 80 }, () =>
    openRawConnection(voter.socketPath, 'HEAD /v1/leader HTTP/1.1\r\n\r\n'),
  );
  await Promise.all(readers.map((reader) => reader.until(hasHeaders)));
  const followers = Array.from({ length: 20 }, () =>
    openRawConnection(voter.socketPath, 'GET /v1/members?watch=true HTTP/1.1\r\n\r\n'),
  );

  // HEAD makes the agent build each answer, but spares us from reading it.
  const answers = await Promise.all(
    readers.map(async ({ socket, until }) => {
      let received = '';
      for (const [i, target] of TARGETS.entries()) {
        socket.write(`HEAD ${target} HTTP/1.1\r\n\r\n`);
        received = await until((text) => text.match(/ 200 OK/g)?.length === i + 2);
      }
      return received;
    }),
  );

  expect(answers.filter((text) => text.includes('X-Quorate: false')).length).toBe(0);
  await Promise.all(followers.map((follower) => follower.until((text) => text.includes(']}\n'))));
  expect((await voter.events()).filter(({ type }) => type === 'fenced')).toEqual([]);
});
