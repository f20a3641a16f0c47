// The cases in `quorate agent` that test/e2e/agent-process.test.ts can't provoke in a real process.

import { expect, test } from 'vitest';
import { OperationalError } from '../../src/base/errors.ts';
import { failureOf } from '../../src/cli/failure.ts';
import { main } from '../../src/program/index.ts';
import { capturingIo } from '../support/fakes/cli.ts';

test.each([
  ['usage', 64],
  ['config-invalid', 78],
  ['permission-denied', 77],
  ['state-unwritable', 1],
] as const)('the error %s gives the exit code %i', (code, exitCode) => {
  expect(failureOf(new OperationalError(code, 'what was tried', 'what to do'))).toMatchObject({
    exitCode,
    hint: 'what to do',
  });
});

test('a bug is reported with its source location', async () => {
  const { io, written } = capturingIo();
  const write = (): never => {
    throw new Error('boom');
  };
  expect(await main(['--version'], { ...io, out: { ...io.out, write } })).toBe(1);
  expect(written().err).toMatch(
    /^quorate: internal error: boom\n( {4}at .*\n)+ {2}→ this is a bug in quorate; please report it with the command that you ran\n$/,
  );
});
