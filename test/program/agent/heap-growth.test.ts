// V8 only prints a message about a flag that it doesn't know, so we measure the effect of our
// flags. Each test has a process of its own, because the flags apply to the whole process.

import { execFileSync } from 'node:child_process';
import { buildSync } from 'esbuild';
import { expect, test } from 'vitest';

/** Runs `script` in a new process after `limitHeapGrowth`. Returns the number that it prints. */
function measure(script: string): number {
  const contents = `
    import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8';
    import { limitHeapGrowth } from '../../../src/program/agent/heap-growth.ts';
    limitHeapGrowth();
    ${script}`;
  const { outputFiles } = buildSync({
    stdin: { contents, resolveDir: import.meta.dirname },
    bundle: true,
    platform: 'node',
    write: false,
  });
  // Without helper threads, the collector's progress doesn't depend on the machine's load.
  const options = { input: outputFiles[0]!.text, encoding: 'utf8' } as const;
  return Number.parseFloat(execFileSync(process.execPath, ['--single-threaded-gc'], options));
}

test('the young generation stays small, although many objects survive it', () => {
  const youngMb = measure(`
    const kept = Array.from({ length: 1_000_000 }, (_, i) => ({ i }));
    const young = getHeapSpaceStatistics().find((space) => space.space_name === 'new_space');
    console.log(young.space_size / 2 ** 20, kept.length);`);

  // Without the flag, it reaches 32 MB or more.
  expect(youngMb).toBeLessThanOrEqual(4);
});

test('the old generation stays much smaller than with the default growth', () => {
  const churn = `
    const newBlock = () => new Array(1000).fill(0.5);
    const kept = Array.from({ length: 8000 }, newBlock);
    let peakBytes = 0;
    for (let i = 0; i < 5 * kept.length; i++) {
      kept[i % kept.length] = newBlock();
      if (i % 100 === 0) peakBytes = Math.max(peakBytes, getHeapStatistics().used_heap_size);
    }
    console.log(peakBytes);`;

  // V8's default depends on the machine's memory, so we name the one for a large machine.
  const defaultPeakBytes = measure(`setFlagsFromString('--heap-growing-percent=300'); ${churn}`);

  // We measured about half, on Node 20 and on Node 26.
  expect(measure(churn) / defaultPeakBytes).toBeLessThan(0.75);
});
