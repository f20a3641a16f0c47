// Plays random histories, and checks that the operator's inbox keeps the promises of alerts.md.

import { afterEach, expect, test, vi } from 'vitest';
import { playHistory } from './history.ts';

const { PAGER_SEED, PAGER_RUNS } = process.env;
const FIRST_SEED = Number(PAGER_SEED ?? 1);
const RUNS = Number(PAGER_RUNS ?? (PAGER_SEED === undefined ? 200 : 1));
const QUICK_RUNS = 5;

afterEach(() => void vi.useRealTimers());

for (let run = 0; run < RUNS; run++) {
  const seed = FIRST_SEED + run;
  const tags = run < QUICK_RUNS ? [] : ['slow'];
  test(`alerts tell the truth in history ${seed}`, { tags }, async () => {
    const { violations, story } = await playHistory(seed);
    const replay = `PAGER_SEED=${seed} npm test -- test/monitor/pager/histories.test.ts`;
    if (violations.length > 0) expect.fail(`\n${story}\n\nTo replay it: ${replay}`);
  });
}
