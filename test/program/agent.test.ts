// The cases in `quorate agent` that test/e2e/agent-process.test.ts can't provoke in a real process.

import { describe, expect, test } from 'vitest';
import { OperationalError } from '../../src/base/errors.ts';
import { failureOf } from '../../src/cli/failure.ts';
import { StopSignals } from '../../src/program/agent/agent-process.ts';
import { main } from '../../src/program/index.ts';
import { keepingIo } from '../support/fakes/cli.ts';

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
  const { io, written } = keepingIo();
  const write = (): never => {
    throw new Error('boom');
  };
  expect(await main(['--version'], { ...io, out: { ...io.out, write } })).toBe(1);
  expect(written().err).toMatch(
    /^quorate: internal error: boom\n( {4}at .*\n)+ {2}→ this is a bug in quorate; please report it with the command that you ran\n$/,
  );
});

describe('stop signals', () => {
  test('within a second count as one, because npm forwards Ctrl-C', () => {
    const signals = new StopSignals();
    expect(signals.receive(0)).toBe('stop');
    expect(signals.receive(20)).toBe('ignore');
    expect(signals.receive(1000)).toBe('ignore');
  });

  test('more than a second after the first one end it immediately', () => {
    const signals = new StopSignals();
    expect(signals.receive(5000)).toBe('stop');
    expect(signals.receive(6001)).toBe('end-now');
  });
});
