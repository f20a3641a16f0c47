// The clock of /proc/uptime, on which we give deadlines to our Perl helpers.
//
// `bootMs()` won't do. Whenever Node can't read that file, it asks the kernel instead, and in a
// container that answer is the host's uptime. Every deadline after that would be days late.

import { hrMs } from '../base/boot-clock.ts';
import { readText } from '../base/text-file.ts';

let offsetMs = Number.NEGATIVE_INFINITY;

/** Counts on from the last reading while the file is unreadable, so it can only be behind. */
export function uptimeMs(): number {
  const [seconds] = /^[\d.]+/.exec(readText('/proc/uptime')) ?? [];
  if (seconds !== undefined) offsetMs = Math.max(offsetMs, Number(seconds) * 1000 - hrMs());
  return hrMs() + offsetMs;
}
