// Gossips this agent's pauses, so that every host can name them in `status` and in alerts.
//
// A pause isn't listed as a problem. It is over by the time that anybody knows of it, and a problem
// that stayed until the morning would page somebody, and hold back the all-clear.

import type { Clock } from '../../agent/driver-interfaces.ts';
import { type GossipDependencies, JsonValues } from '../../agent/peers/gossiped.ts';
import type { HostProblemJson } from '../../api-types.ts';
import { PROFILES, pauseLimitMs, type Timings } from '../../base/pure/timings.ts';
import { shortDuration } from '../../base/time.ts';
import { EXIT } from '../../cli/failure.ts';
import { lastRunOf } from '../../jobs/last-run.ts';
import { type MonotonicMs, type NodeView, pauseText, recentPause } from '../../quorum/index.ts';
import type { ProblemGroupJson } from '../monitor-types.ts';
import { formatNames } from '../overview/timeline.ts';

/** Both values are a pause's length in milliseconds and the profile at the time: `3800 lan`. */
const PAUSE_KEYS = { longest: 'pause/longest', fence: 'pause/fence' };
const SHOWN_MS = 24 * 3_600_000;

export function sharePause(
  deps: GossipDependencies & { readonly clock: Pick<Clock, 'bootMs'> },
): void {
  const view = deps.view();
  const now = deps.clock.nowMs();
  const pause = recentPause(view, now, deps.clock.bootMs());
  if (pause === null || view.state === 'gossip-only') return;
  const { ms, hasCausedFence } = pause;
  const values = new JsonValues(deps);
  const publish = (key: string): void => {
    // Delete it first, because an unchanged value would keep its old time.
    values.publish({ [key]: null });
    values.publish({ [key]: `${Math.floor(ms)} ${view.timings.profile}` });
  };
  // After half a day, even a longer pause gives way. Otherwise it would hide tonight's, and then
  // expire before the morning.
  const shown = shownPause(view, view.name, now);
  if (shown === null || ms > shown.ms || shown.ageMs > SHOWN_MS / 2) publish(PAUSE_KEYS.longest);
  if (hasCausedFence) publish(PAUSE_KEYS.fence);
}

/** One message about the last day's pauses in the whole cluster, if there were any. */
export function pauseNotices(view: NodeView, now: MonotonicMs): ProblemGroupJson[] {
  const [longest, ...others] = view
    .quorumMembers(now)
    .map(({ name }) => shownPause(view, name, now))
    .filter((pause) => pause !== null)
    .sort((a, b) => b.ms - a.ms);
  if (longest === undefined) return [];
  const { host, ms, ageMs } = longest;
  const names = formatNames(others.map((other) => other.host));
  const message =
    `${shortDuration(ageMs)} ago, ${pauseText(host, ms)}` +
    `${others.length === 0 ? '' : ` (${names} had pauses too)`}. ` +
    `A pause of over ${pauseLimitMs(view.timings) / 1000} s can stop a host's work.`;
  return [{ message, hint: pauseHint(ms, view.timings) }];
}

/** The length of the pause for which a host lost the session that we saw end at `atMs`, if any. */
export function fencingPauseMs(
  view: NodeView,
  host: string,
  atMs: number,
  now: MonotonicMs,
): number | null {
  const pause = readPause(view, host, PAUSE_KEYS.fence, now);
  if (pause === null) return null;
  // The voters end the session during a long pause. After a short one, the host does that itself.
  const afterEndMs = atMs - (now - pause.ageMs);
  return afterEndMs >= -pause.ms && afterEndMs <= view.timings.failMs ? pause.ms : null;
}

/** If a failed job was interrupted, adds any pause of its host since the run began. */
export function withPause(
  failedJob: HostProblemJson,
  view: NodeView,
  clock: Pick<Clock, 'nowMs' | 'wallClockMs'>,
): HostProblemJson {
  const run = lastRunOf(view, failedJob.subject ?? '');
  if (run?.result !== 'interrupted' && run?.result !== EXIT.timedOut) return failedJob;
  const now = clock.nowMs();
  const sinceStartMs = clock.wallClockMs(now) - 1000 * run.startedAtS;
  const pause = [PAUSE_KEYS.fence, PAUSE_KEYS.longest]
    .map((key) => readPause(view, run.host, key, now))
    .filter((pause) => pause !== null)
    .find(({ ageMs }) => ageMs < sinceStartMs);
  if (pause === undefined) return failedJob;
  return {
    ...failedJob,
    message: `${failedJob.message}. After it started, ${pauseText(run.host, pause.ms)}`,
    hint: `${pauseHint(pause.ms, view.timings)}. For the job, ${failedJob.hint}`,
  };
}

export function pauseHint(ms: number, { profile }: Timings): string {
  const wanMs = pauseLimitMs(PROFILES.wan);
  const prevention =
    `no profile rides out more than ${wanMs / 1000} s, so look for snapshots, swapping or a ` +
    'CPU limit on that host, and drain it before a planned pause';
  if (profile === 'wan') return prevention;
  // Name the profile in any case, because one long pause may hide many shorter ones.
  return ms <= wanMs
    ? `to ride out pauses of up to ${wanMs / 1000} s: quorate profile wan`
    : `${prevention}. For shorter pauses: quorate profile wan`;
}

function shownPause(view: NodeView, host: string, now: MonotonicMs) {
  const pause = readPause(view, host, PAUSE_KEYS.longest, now);
  if (pause === null || pause.ageMs > SHOWN_MS) return null;
  const isCured = pause.profile !== view.timings.profile && pause.ms <= pauseLimitMs(view.timings);
  return isCured ? null : pause;
}

function readPause(view: NodeView, host: string, key: string, now: MonotonicMs) {
  const entry = view.member(host, now)?.values.entry(key);
  const [, ms, profile] = /^(\d{1,12}) (\w+)/.exec(entry?.value ?? '') ?? [];
  if (entry === undefined || ms === undefined) return null;
  return { host, ms: Number(ms), profile, ageMs: Math.max(0, now - entry.setAt) };
}
