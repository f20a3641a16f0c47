// `cluster.events()` against a real agent.

import { join } from 'node:path';
import { expect, test } from 'vitest';
import { type ClusterEvent, connect } from '../../src/library/index.ts';
import { startedAgent } from '../support/agents/in-process.ts';
import { temporaryDir } from '../support/temporary.ts';
import { until } from '../support/until.ts';

test('changes start from now, and continue across an agent restart without gaps or duplicates', {
  tags: 'slow',
}, async () => {
  const stateDir = temporaryDir();
  const agent = await startedAgent({ stateDir });
  const { cluster, socketPath } = agent;
  // The first election could otherwise fall between `eventId` and the start of the stream.
  await expect.poll(async () => (await cluster.status()).leader, { timeout: 20_000 }).toBeTruthy();

  const { eventId } = await cluster.members();
  const seen: ClusterEvent[] = [];
  const reading = (async () => {
    for await (const event of cluster.events()) seen.push(event);
  })();

  // Events count even if they happen before the first read.
  const late = cluster.events({ types: ['member-stopped'] });
  // The agent answers reads in order, so both streams have their starting point after this one.
  await cluster.members();
  await cluster.locks.request('billing', { overrun: 'report' }, () => {});
  await until(() => seen.length > 0, 'there is an event');

  await agent.stop();
  await startedAgent({ isDev: false, socketPath, stateDir });
  await until(() => seen.some(({ type }) => type === 'quorate'), 'it is quorate again');

  const all: ClusterEvent[] = [];
  for await (const event of cluster.events({ since: eventId })) {
    all.push(event);
    if (event.type === 'quorate') break;
  }
  expect(seen.slice(0, all.length)).toEqual(all);
  expect(seen.map(({ type }) => type)).toEqual(
    expect.arrayContaining(['lock-acquired', 'member-stopped', 'quorate']),
  );
  expect(seen.filter(({ type }) => type === 'lost')).toEqual([]);

  const { value: stopped } = await late.next();
  if (stopped?.type === 'member-stopped') expect(stopped.address).toContain('127.0.0.1:');
  else expect.unreachable(`it got ${stopped?.type}`);

  await cluster.close();
  await reading;
});

test('changes report why no agent answers', async () => {
  const cluster = connect({ socketPath: join(temporaryDir(), 'q.sock') });
  await expect(cluster.events().next()).rejects.toMatchObject({
    name: 'ApiUnreachable',
    code: 'no-socket',
  });
});
