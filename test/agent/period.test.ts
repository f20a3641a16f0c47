// The periods of `quorate run --every`, for jobs that cron starts at local times on several hosts.

import { afterEach, expect, test } from 'vitest';
import { hasBegun } from '../../src/agent/leases/period.ts';
import { leaseQuery } from '../../src/api/validate.ts';

const DAYS = Array.from({ length: 365 }, (_, day) => day + 1);
const zone = process.env.TZ;

afterEach(() => {
  if (zone === undefined) delete process.env.TZ;
  else process.env.TZ = zone;
});

/** The times at which the job runs, of those at which cron starts it. */
function runsOf(every: number, times: readonly Date[]): Date[] {
  let lastS = -1;
  return times.filter((time) => {
    const at = Math.floor(time.getTime() / 1000);
    const request = {
      name: '',
      query: `for=lock&name=backup&every=${every}&at=${at}`,
      body: '',
      lastEventId: undefined,
      isEventSource: false,
    };
    const { startS } = leaseQuery(request).lock!.period!;
    // Otherwise, the clock of this host seems to be wrong.
    expect(Math.abs(startS - Math.floor(at / every) * every)).toBeLessThanOrEqual(every);
    if (hasBegun(lastS, startS)) return false;
    lastS = startS;
    return true;
  });
}

test.each(['Europe/Berlin', 'America/New_York', 'Australia/Sydney', 'Pacific/Kiritimati', 'UTC'])(
  'a daily job runs once for each date in %s, also when the clocks change',
  (TZ) => {
    process.env.TZ = TZ;
    for (const [hour, minute] of [
      [0, 0],
      [1, 30],
      [2, 30],
      [12, 0],
      [23, 45],
    ] as const) {
      const times = DAYS.map((day) => new Date(2026, 0, day, hour, minute));
      // The clock of another host is late.
      const late = times.map((time) => new Date(time.getTime() + 20_000));
      expect(
        runsOf(
          86_400,
          times.flatMap((time, i) => [time, late[i]!]),
        ),
      ).toEqual(times);
    }
  },
);

test('a job that runs twice a day, or each hour, is never skipped when the clocks change', () => {
  process.env.TZ = 'Europe/Berlin';
  const twice = DAYS.flatMap((day) => [new Date(2026, 0, day, 1, 30), new Date(2026, 0, day, 13, 30)]);
  expect(runsOf(43_200, twice)).toEqual(twice);
  const hours = Array.from({ length: 365 * 24 }, (_, hour) => new Date(Date.UTC(2026, 0, 1, hour)));
  expect(runsOf(3600, hours)).toEqual(hours);
});
