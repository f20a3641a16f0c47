// A backup that hangs keeps its lock, so every later run exits silently, and nothing ever fails.

import type { Problem } from '../agent/context.ts';
import { shortDuration } from '../base/time.ts';
import type { MonotonicMs, NodeView } from '../quorum/index.ts';

/** The library's ticks are periods of a second, which says nothing about the next one. */
const PERIOD_MS_MIN = 60_000;

/** The jobs on this host that have blocked a whole period. */
export function overdueJobs(view: NodeView, now: MonotonicMs): Problem[] {
  return view.entries('period').flatMap(({ name, token, value }) => {
    const periodMs = 1000 * Number(value);
    if (periodMs < PERIOD_MS_MIN) return [];
    const run = view.holdersOf(name).holders.find((held) => held.isSelf && held.token === token);
    const runningMs = now - (run?.since ?? now);
    if (runningMs < 2 * periodMs) return [];
    return {
      code: 'job-overdue',
      subject: name,
      message: `${name} has been running for ${shortDuration(runningMs)}, which blocks its later runs`,
      hint: `if it hangs, end it: quorate stop ${name} && quorate start ${name}`,
    };
  });
}
