// Parses and formats times and durations, such as `500ms`, `10s`, `2m`, `1h` and `7d`.

const UNIT_MS: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
};

/** Parses a duration, or returns null if the text isn't one. A bare number means seconds. */
export function parseDurationMs(text: string): number | null {
  const match = /^(\d{1,9}(?:\.\d{1,3})?)(ms|s|m|h|d)?$/.exec(text);
  if (match === null) return null;
  return Number(match[1]) * (UNIT_MS[match[2] ?? 's'] ?? 0);
}

/** Formats a duration roughly, in a single unit: `180ms`, `4.2s`, `12m`, `3h` or `5d`. */
export function shortDuration(ms: number): string {
  if (ms < 1000) return `${Math.round(ms)}ms`;
  if (ms < 60_000) return `${(ms / 1000).toFixed(1)}s`;
  if (ms < 3_600_000) return `${Math.floor(ms / 60_000)}m`;
  if (ms < 86_400_000) return `${Math.floor(ms / 3_600_000)}h`;
  return `${Math.floor(ms / 86_400_000)}d`;
}

/** Calls back once after `ms`. Returns a function that cancels the timer. */
export function startTimer(ms: number, callback: () => void): () => void {
  const timeout = setTimeout(callback, ms);
  return () => clearTimeout(timeout);
}

const YEAR_10000_MS = 253_402_300_800_000;

/** Formats a time as in `2030-01-31T14:03:20.000Z`. A time that is out of range is clamped. */
export function rfc3339(wallClockMs: number): string {
  const ms = Number.isNaN(wallClockMs) ? 0 : Math.min(Math.max(wallClockMs, 0), YEAR_10000_MS - 1);
  return new Date(ms).toISOString();
}

/** Formats a duration, rounded up to whole seconds: `20s`, `1m 30s` or `1h`. */
export function detailedDuration(ms: number): string {
  const seconds = Math.ceil(ms / 1000);
  const parts = {
    h: Math.floor(seconds / 3600),
    m: Math.floor(seconds / 60) % 60,
    s: seconds % 60,
  };
  return (
    Object.entries(parts)
      .filter(([, count]) => count !== 0)
      .map(([unit, count]) => `${count}${unit}`)
      .join(' ') || '0s'
  );
}

/** Formats a time as in `14:03:20`, in this host's time zone. */
export function timeOfDay(time: number | string): string {
  return new Date(time).toTimeString().slice(0, 8);
}
