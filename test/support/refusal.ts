import { expect } from 'vitest';
import type { OperationalError } from '../../src/base/errors.ts';

/**
 * Returns a matcher for `toThrow`. It accepts an OperationalError that has this code, and whose
 * hint contains `hint`.
 */
export function refusal(code: OperationalError['code'], hint = ''): Error {
  return expect.objectContaining({ code, hint: expect.stringContaining(hint) });
}
