// A long-lived program for test/soak/leaks.test.ts. For each HTTP request on port 8080, it uses the
// library's locks, tags, streams and status. Locks and tags get new names each time, so any memory
// that is kept per name shows up as a leak.

import { createServer } from 'node:http';
import { connect } from '../../../src/library/index.ts';

/**
 * How many locks we take for each HTTP request. The agent's history of locks grows until it is
 * full, and that growth would look like a leak. So the test's warm-up must take enough locks to
 * fill the history.
 */
const LOCK_COUNT = 25;

const cluster = connect();
const { signal } = new AbortController();
let nameCount = 0;
const newName = (): string => `name${nameCount++}`;

async function useLibrary(): Promise<void> {
  const lock = (name: string, i: number) =>
    cluster.locks.request(name, { signal, ifAvailable: i % 2 === 0 }, () => {});
  await Promise.all(Array.from({ length: LOCK_COUNT }, newName).map(lock));
  const tag = await cluster.tag(newName(), 'value', { signal });
  await tag.remove();
  for await (const _ of cluster.watch({ signal, tag: newName() })) break;
  for await (const _ of cluster.events({ signal, since: 0 })) break;
  await cluster.status({ signal });
}

cluster.schedule('tick', 1000, () => {});
createServer((_, response) => void useLibrary().then(() => response.end())).listen(8080);
