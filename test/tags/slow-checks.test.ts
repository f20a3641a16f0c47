// What a host gossips about a tag whose check runs rarely, or hangs. The test plays the check, and
// moves the clock.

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
  const check = { test: { kind: 'shell', text: 'true' }, text: 'true', everyMs: EVERY_MS } as const;
  tags.configure([{ name: 'web', value: '80', check }]);
  await vi.advanceTimersByTimeAsync(0);
  return { tags, gossipedKeys: () => peers.member('n1').values.all.map(({ key }) => key) };
}

// The mark used to need three failures, so a restart of the agent caused a false "All is well".
test('a check that has never passed is gossiped as failing from the start', async () => {
  const { gossipedKeys } = await startHost(REFUSED);
  expect(gossipedKeys()).toEqual(['failing/web']);
});

// Other hosts believe the mark once the agent has run for a minute.
test('an application that starts after its agent loses the mark within a minute', async () => {
  const { tags, gossipedKeys } = await startHost(REFUSED);
  await vi.advanceTimersByTimeAsync(50_000);
  expect(tags.problems()).toEqual([]);

  setResult(Promise.resolve(null));
  await vi.advanceTimersByTimeAsync(5000);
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
