import { expect } from 'vitest';
import type { OperationalError } from '../../src/base/errors.ts';

/** For `toThrow`: an OperationalError with this code, whose hint contains this text. */
export function refusal(code: OperationalError['code'], hint = ''): Error {
  return expect.objectContaining({ code, hint: expect.stringContaining(hint) });
}
