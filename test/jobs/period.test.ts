// The periods of `quorate run --every`, for jobs that cron starts at local times on several hosts.

import { afterEach, expect, test, vi } from 'vitest';
import { deadlineAfter, hasAlreadyRun, periodAt, unixStartOf } from '../../src/jobs/period.ts';

afterEach(() => {
  vi.unstubAllEnvs();
});

/** Sets the time zone, and returns the first week of 2026 plus the days around its DST changes. */
function daysIn(zone: string): number[] {
  vi.stubEnv('TZ', zone);
  const offsetOn = (day: number): number => new Date(2026, 0, day).getTimezoneOffset();
  return Array.from({ length: 365 }, (_, day) => day + 1).filter(
    (day) => day <= 7 || offsetOn(day - 3) !== offsetOn(day + 3),
  );
}

/** Given the times at which cron starts the job, returns those at which it actually runs. */
function runsOf(every: number, times: readonly Date[]): Date[] {
  let lastS = -1;
  return times.filter((time) => {
    const at = Math.floor(time.getTime() / 1000);
    const { startS } = periodAt(at, every);
    // Any further off, and this host's clock would appear to be wrong.
    expect(Math.abs(startS - Math.floor(at / every) * every)).toBeLessThanOrEqual(every);
    if (hasAlreadyRun({ startS: lastS, lengthS: every }, { startS, lengthS: every }, at)) {
      return false;
    }
    lastS = startS;
    return true;
  });
}

test.each(['Europe/Berlin', 'America/New_York', 'Australia/Sydney', 'Pacific/Kiritimati', 'UTC'])(
  'a daily job runs once per date in %s, even when the clocks change',
  (zone) => {
    const days = daysIn(zone);
    for (const minutes of [0, 90, 150, 12 * 60, 24 * 60 - 15]) {
      const times = days.map((day) => new Date(2026, 0, day, 0, minutes));
      // The second host's clock is 20 seconds behind.
      const onBothHosts = times.flatMap((time) => [time, new Date(time.getTime() + 20_000)]);
      expect(runsOf(86_400, onBothHosts)).toEqual(times);
    }
  },
);

test('a job that runs twice a day, or each hour, is never skipped when the clocks change', () => {
  const days = daysIn('Europe/Berlin');
  expect(days).toHaveLength(7 + 2 * 6);
  const twice = days.flatMap((day) => [
    new Date(2026, 0, day, 1, 30),
    new Date(2026, 0, day, 13, 30),
  ]);
  expect(runsOf(43_200, twice)).toEqual(twice);
  const hours = days.flatMap((day) =>
    Array.from({ length: 24 }, (_, hour) => new Date(Date.UTC(2026, 0, day, hour))),
  );
  expect(runsOf(3600, hours)).toEqual(hours);
});

test.each(['Europe/Berlin', 'America/Santiago', 'America/Havana', 'Australia/Sydney'])(
  'a period begins with its first second in %s, even when the clocks change',
  (zone) => {
    for (const day of daysIn(zone)) {
      for (let hour = 0; hour < 24; hour++) {
        for (const lengthS of [7200, 86_400]) {
          const period = periodAt(Date.UTC(2026, 0, day, hour) / 1000, lengthS);
          expect(periodAt(unixStartOf(period), lengthS)).toEqual(period);
          expect(periodAt(unixStartOf(period) - 1, lengthS).startS).toBeLessThan(period.startS);
        }
      }
    }
  },
);

test('a short deadline is not moved back in the hour that repeats', () => {
  vi.stubEnv('TZ', 'Europe/Berlin');
  const atS = Date.parse('2026-10-25T02:30+01:00') / 1000;
  expect(deadlineAfter(atS, 60, 600)).toBe(atS + 600);
});
