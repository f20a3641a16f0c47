import { expect } from 'vitest';
import type { OperationalError } from '../../src/base/errors.ts';

/** For `toThrow`: matches an OperationalError with this code and a hint containing `hint`. */
export function refusal(code: OperationalError['code'], hint = ''): Error {
  return expect.objectContaining({ code, hint: expect.stringContaining(hint) });
}
