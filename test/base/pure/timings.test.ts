// Every profile's timings satisfy the inequality in RULES.md (R1).

import { describe, expect, test } from 'vitest';
import { failBoundMs, PROFILES } from '../../../src/quorum/index.ts';

describe('the profiles', () => {
  test.each([
    ['local', '1.040'],
    ['fast', '1.805'],
    ['lan', '4.356'],
    ['wan', '12.773'],
  ] as const)('%s: T_fail exceeds its bound of %s s', (name, boundS) => {
    // The expected values are rounded.
    const boundMs = failBoundMs(PROFILES[name]);
    expect(Math.abs(boundMs - Number(boundS) * 1000)).toBeLessThan(0.6);
    const { failMs, reconfigDelayMs } = PROFILES[name];
    expect(failMs).toBeGreaterThan(boundMs);
    expect(reconfigDelayMs).toBeGreaterThanOrEqual(failMs);
  });
});
