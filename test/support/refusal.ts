import { expect } from 'vitest';
import type { OperationalError } from '../../src/base/errors.ts';

/**
 * Returns a `toThrow` matcher for an OperationalError with this code. The error's hint must contain
 * `hint`.
 */
export function refusal(code: OperationalError['code'], hint = ''): Error {
  return expect.objectContaining({ code, hint: expect.stringContaining(hint) });
}
