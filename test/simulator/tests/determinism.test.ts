// A seed always produces the same run, whether or not anyone is watching.

import { describe, expect, test } from 'vitest';
import { runScene } from '../run.ts';

describe('one seed', () => {
  test('gives the same history twice', { tags: 'slow' }, () => {
    const settings = { seed: 11, scene: 'chaos', nodes: null, untilMs: null };
    const first = runScene(settings);
    const lines: string[] = [];
    const second = runScene(settings, {
      narrate: (atMs, who, what) => lines.push(`${atMs} ${who} ${what}`),
    });
    expect(second.traceHash).toBe(first.traceHash);
    expect(second.traceCount).toBe(first.traceCount);
    expect(lines.length).toBeGreaterThan(50);
  });

  test('gives a different history than the next one', () => {
    const hashes = [1, 2, 3, 4].map(
      (seed) => runScene({ seed, scene: 'steady', nodes: 3, untilMs: 5000 }).traceHash,
    );
    expect(new Set(hashes).size).toBe(4);
  });
});
