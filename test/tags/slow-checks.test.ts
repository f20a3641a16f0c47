// What a host reports and gossips about a tag whose check runs rarely, or hangs. The test plays the
// check, and moves the clock.

import { expect, onTestFinished, test, vi } from 'vitest';
import { type CheckFailure, startCheck } from '../../src/agent/checks/run-check.ts';
import { HostTags } from '../../src/agent/tags/host-tags.ts';
import type { TagFile } from '../../src/agent/tags/tag-file.ts';
import { FakePeers } from '../support/fakes/fake-peers.ts';

vi.mock('../../src/agent/checks/run-check.ts');

const EVERY_MS = 300_000;
const REFUSED: CheckFailure = { reason: 'connection refused', output: [] };

function setResult(ended: Promise<CheckFailure | null>): void {
  vi.mocked(startCheck).mockReturnValue({ ended, kill: () => {} });
}

function shellCheck(text: string) {
  return { test: { kind: 'shell', text }, text, everyMs: EVERY_MS } as const;
}

/** Starts a host with the tag `web`, whose first check has this result. */
async function startHost(firstResult: CheckFailure | null) {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  vi.mocked(startCheck).mockClear();
  setResult(Promise.resolve(firstResult));
  const peers = new FakePeers('n1');
  const tags = new HostTags({
    command: peers.commandOf('n1'),
    after: peers.time.after,
    clock: peers.time,
    logger: { info: () => {}, warn: () => {} },
    file: { load: () => [] } as unknown as TagFile,
  });
  onTestFinished(() => tags.close());
  tags.configure([{ name: 'web', value: '80', check: shellCheck('true') }]);
  await vi.advanceTimersByTimeAsync(0);
  return { tags, gossipedKeys: () => peers.member('n1').values.entries.map(({ key }) => key) };
}

// It used to take three runs, so a restart of the agent caused a false "All is well".
test('a check that fails throughout its first minute is a problem, and is gossiped', async () => {
  const { tags, gossipedKeys } = await startHost(REFUSED);
  await vi.advanceTimersByTimeAsync(60_000);
  expect(tags.problems()).toMatchObject([{ code: 'tag-check-failing', subject: 'web' }]);
  expect(gossipedKeys()).toEqual(['failing/web']);
});

test('an application that starts within a minute of its agent is never reported', async () => {
  const { tags, gossipedKeys } = await startHost(REFUSED);
  await vi.advanceTimersByTimeAsync(55_000);
  expect(tags.problems()).toEqual([]);
  expect(gossipedKeys()).toEqual([]);

  setResult(Promise.resolve(null));
  await vi.advanceTimersByTimeAsync(5000);
  expect(gossipedKeys()).toEqual(['tag/web']);
});

// Other hosts used to report "the check is failing, so no host offers it" until it had passed.
test('a check that a reload has changed is not failing while its first run lasts', async () => {
  const { tags, gossipedKeys } = await startHost(null);
  setResult(new Promise((resolve) => setTimeout(resolve, 90_000, null)));
  tags.configure([{ name: 'web', value: '80', check: shellCheck('sleep 90') }]);
  await vi.advanceTimersByTimeAsync(89_000);
  expect(tags.problems()).toEqual([]);
  expect(gossipedKeys()).toEqual([]);

  await vi.advanceTimersByTimeAsync(1000);
  expect(gossipedKeys()).toEqual(['tag/web']);
});

test('a check that has passed still has to fail three times', async () => {
  const { gossipedKeys } = await startHost(null);
  setResult(Promise.resolve(REFUSED));
  await vi.advanceTimersByTimeAsync(2 * EVERY_MS);
  expect(gossipedKeys()).toEqual(['tag/web']);
});

test('after the first minute, a failing check only runs at its own interval', async () => {
  await startHost(REFUSED);
  await vi.advanceTimersByTimeAsync(60_000);
  vi.mocked(startCheck).mockClear();
  await vi.advanceTimersByTimeAsync(2 * EVERY_MS);
  expect(startCheck).toHaveBeenCalledTimes(2);
});

// The tag used to stay published for as long as the disk hung.
test('a check that survives SIGKILL withdraws its tag, and is not started again', async () => {
  const { gossipedKeys } = await startHost(null);
  setResult(new Promise(() => {}));
  await vi.advanceTimersByTimeAsync(5 * EVERY_MS);
  expect(gossipedKeys()).toEqual(['failing/web']);
  expect(startCheck).toHaveBeenCalledTimes(2);
});
