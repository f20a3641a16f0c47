// Progress messages for commands that take longer than a second, only on a terminal.

import { expect, test } from 'vitest';
import { fakeApi, fencedJson, quorateJson, replyJson, run } from '../support/cli.ts';

async function waitFor(isTerminal: boolean): Promise<string> {
  let askedAtMs: number | null = null;
  const { socketPath } = await fakeApi((_, response) => {
    askedAtMs ??= performance.now();
    replyJson(response, performance.now() - askedAtMs < 1500 ? fencedJson() : quorateJson());
  });
  const { code, err } = await run('wait quorate --timeout 20s', { isTerminal, env: { QUORATE_SOCKET: socketPath } });
  expect(code).toBe(0);
  return err;
}

test('a wait shows the current state, the elapsed time and the timeout, and the line disappears afterwards', async () => {
  const [before, ...shown] = (await waitFor(true)).split('\r\u001b[K');
  expect([before, shown.at(-1)]).toEqual(['', '']);
  expect(shown[0]).toMatch(/^waiting for 'quorate': standing is fenced: 1 of 5 voters acknowledge/);
  expect(await waitFor(false)).toBe('');
});
