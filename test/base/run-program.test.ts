// The timeout for helper programs. test/services/systemd/systemctl.test.ts has programs that can't
// be killed.

import { expect, test } from 'vitest';
import { runProgram } from '../../src/base/run-program.ts';

test('a program that ignores SIGTERM is ended at its timeout', async () => {
  const { problem } = await runProgram('sh', ['-c', 'trap "" TERM; read -r _'], { timeoutMs: 200 });
  expect(problem).toBe('sh did not finish within 0.2 s');
});
