// A request that waits for a hung agent uses up part of every deadline in its stream. Just after
// such an agent had recovered, `watch()` used to report it as fenced again, and its worker dropped
// the shards that it had just got back.

import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { selectMembers } from '../../src/api/responses/views.ts';
import type { MembersJson } from '../../src/api-types.ts';
import { watchMembers } from '../../src/client/watch-members.ts';
import { fakeAgent } from '../support/fakes/fake-agent.ts';

const HANG_MS = 100;

/** Yields, for each list, the number of the request that led to it. The first few are slow. */
async function* requestsShown(slowCount: number): AsyncGenerator<number> {
  const list: MembersJson = {
    ...selectMembers(fakeAgent(), {}).head,
    members: [],
    isStarting: false,
  };
  let requestCount = 0;
  const source: Parameters<typeof watchMembers>[0] = {
    async *memberLines(_filter, signal) {
      requestCount += 1;
      const isSlow = requestCount <= slowCount;
      if (isSlow) await sleep(HANG_MS);
      yield { ...list, revision: requestCount };
      yield { validForMs: isSlow ? 3 * HANG_MS : 60_000 };
      await sleep(60_000, null, { signal }).catch(() => {});
    },
  };
  for await (const { revision } of watchMembers(source, {}, new AbortController().signal)) {
    yield revision;
  }
}

async function firstRequestShown(slowCount: number, from = 1): Promise<number | undefined> {
  for await (const number of requestsShown(slowCount)) if (number >= from) return number;
  return undefined;
}

test('a stream that opens promptly is used', async () => {
  expect(await firstRequestShown(0)).toBe(1);
});

test('a stream that was slow to open is replaced before any of its lists is shown', async () => {
  expect(await firstRequestShown(1)).toBe(2);
});

test('an agent that is always slow still gets its list through', async () => {
  expect(await firstRequestShown(Number.POSITIVE_INFINITY)).toBeGreaterThan(1);
});

test('after we have put up with a slow stream, the next slow one is replaced again', async () => {
  expect(await firstRequestShown(3, 3)).toBe(4);
});
