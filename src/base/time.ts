// Durations as users write and read them, such as `500ms`, `10s`, `2m`, `1h` and `7d`, and timers.

const UNIT_MS: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
};

/** `unit`: for numbers without a unit. Returns null if the text is not a duration. */
export function readDurationMs(text: string, unit: 'ms' | 's' = 's'): number | null {
  const match = /^(\d{1,9}(?:\.\d{1,3})?)(ms|s|m|h|d)?$/.exec(text);
  if (match === null) return null;
  return Number(match[1]) * (UNIT_MS[match[2] ?? unit] ?? 0);
}

/** `180ms`, `4.2s`, `12m`, `3h`, `5d`. */
export function shortDuration(ms: number): string {
  if (ms < 1000) return `${Math.round(ms)}ms`;
  if (ms < 60_000) return `${(ms / 1000).toFixed(1)}s`;
  if (ms < 3_600_000) return `${Math.floor(ms / 60_000)}m`;
  if (ms < 86_400_000) return `${Math.floor(ms / 3_600_000)}h`;
  return `${Math.floor(ms / 86_400_000)}d`;
}

/** Calls back once after this time, never earlier. Returns a function that cancels it. */
export function after(ms: number, callback: () => void): () => void {
  const timeout = setTimeout(callback, ms);
  return () => clearTimeout(timeout);
}

const YEAR_10000_MS = 253_402_300_800_000;

/** Never throws. Times without a valid date become the nearest valid one. */
export function rfc3339(wallClockMs: number): string {
  const ms = Number.isNaN(wallClockMs) ? 0 : Math.min(Math.max(wallClockMs, 0), YEAR_10000_MS - 1);
  return new Date(ms).toISOString();
}

/** Without rounding to one unit: `20s`, `1m 30s`, `1h`. */
export function exactDuration(ms: number): string {
  const seconds = Math.ceil(ms / 1000);
  const parts = {
    h: Math.floor(seconds / 3600),
    m: Math.floor(seconds / 60) % 60,
    s: seconds % 60,
  };
  return (
    Object.entries(parts)
      .flatMap(([unit, count]) => (count === 0 ? [] : `${count}${unit}`))
      .join(' ') || '0s'
  );
}

/** `14:03:20`, in the time zone of this host. */
export function timeOfDay(time: number | string): string {
  return new Date(time).toTimeString().slice(0, 8);
}
