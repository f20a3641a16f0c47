// Gossips this agent's pauses, so that every host can name them in `status` and in alerts. A
// *pause* is a time in which the agent didn't get to run, for example during a VM snapshot.
//
// A pause is only a notice, not a problem. It is already over, so it shouldn't page anybody or keep
// an alert open.

import type { Clock } from '../../agent/driver-interfaces.ts';
import { type GossipDependencies, JsonValues } from '../../agent/peers/gossiped-json.ts';
import type { HostProblemJson } from '../../api-types.ts';
import { PROFILES, pauseLimitMs, type Timings } from '../../base/pure/timings.ts';
import { shortDuration } from '../../base/time.ts';
import { EXIT } from '../../cli/failure.ts';
import { lastRunOf } from '../../jobs/last-run.ts';
import { type MonotonicMs, type NodeView, pauseText, recentPause } from '../../quorum/index.ts';
import type { ProblemGroupJson } from '../monitor-types.ts';
import { formatNames } from '../overview/timeline.ts';

/**
 * The keys under which a host gossips its longest recent pause, and the last pause that fenced it.
 * Each value, such as `3800 lan`, is the pause's length in milliseconds and the *profile* (the
 * cluster's set of timeouts) at the time.
 */
const PAUSE_KEYS = { longest: 'pause/longest', fence: 'pause/fence' };
/** How long `status` keeps showing a pause. */
const SHOW_FOR_MS = 24 * 3_600_000;

/**
 * Gossips the pause that has just ended, if it has fenced us or should replace the one that
 * `status` shows. A gossip-only agent, which has no lease to lose, doesn't share its pauses.
 */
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
    // Delete the key first, because an unchanged value would keep its old timestamp.
    values.publish({ [key]: null });
    values.publish({ [key]: `${Math.floor(ms)} ${view.timings.profile}` });
  };
  // A pause that is half a day old is replaced even by a shorter one. Otherwise yesterday's long
  // pause would hide tonight's, and then expire before the operator looks in the morning.
  const shown = shownPause(view, view.name, now);
  if (shown === null || ms > shown.ms || shown.ageMs > SHOW_FOR_MS / 2) publish(PAUSE_KEYS.longest);
  if (hasCausedFence) publish(PAUSE_KEYS.fence);
}

/** Returns one notice that sums up the cluster's pauses in the last day, if there were any. */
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

/**
 * If a pause explains why `host` lost its lease, returns the length of that pause.
 * `lossNoticedAtMs` is when we learned of the loss.
 */
export function fencingPauseMs(
  view: NodeView,
  host: string,
  lossNoticedAtMs: number,
  now: MonotonicMs,
): number | null {
  const pause = readPause(view, host, PAUSE_KEYS.fence, now);
  if (pause === null) return null;
  // We blame the pause if we learned of the loss during it, or within `failMs` after it. `failMs`
  // is how long the voters wait before they declare a silent host failed, which they do during a
  // long pause. After a shorter pause, the host wakes up and fences itself.
  const sincePauseEndMs = lossNoticedAtMs - (now - pause.ageMs);
  return sincePauseEndMs >= -pause.ms && sincePauseEndMs <= view.timings.failMs ? pause.ms : null;
}

/**
 * Adds a pause to a failed job's problem as a possible cause. This applies if the run was
 * interrupted or timed out, and its host had a pause after the run began.
 */
export function withPauseAsCause(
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

/** Returns advice on how to avoid or survive a pause of this length. */
export function pauseHint(ms: number, { profile }: Timings): string {
  const wanLimitMs = pauseLimitMs(PROFILES.wan);
  const prevention =
    `no profile rides out more than ${wanLimitMs / 1000} s, so look for snapshots, swapping or a ` +
    'CPU limit on that host, and drain it before a planned pause';
  if (profile === 'wan') return prevention;
  // We suggest the `wan` profile even if it wouldn't ride out this pause, because the host may have
  // shorter pauses too.
  return ms <= wanLimitMs
    ? `to ride out pauses of up to ${wanLimitMs / 1000} s: quorate profile wan`
    : `${prevention}. For shorter pauses: quorate profile wan`;
}

/**
 * Returns a host's longest recent pause. Returns null if there is none, or if the cluster has since
 * switched to a profile that would survive it.
 */
function shownPause(view: NodeView, host: string, now: MonotonicMs) {
  const pause = readPause(view, host, PAUSE_KEYS.longest, now);
  if (pause === null || pause.ageMs > SHOW_FOR_MS) return null;
  const isSurvivableNow =
    pause.profile !== view.timings.profile && pause.ms <= pauseLimitMs(view.timings);
  return isSurvivableNow ? null : pause;
}

function readPause(view: NodeView, host: string, key: string, now: MonotonicMs) {
  const versioned = view.member(host, now)?.values.find(key);
  const [, ms, profile] = /^(\d{1,12}) (\w+)/.exec(versioned?.value ?? '') ?? [];
  if (versioned === undefined || ms === undefined) return null;
  return { host, ms: Number(ms), profile, ageMs: Math.max(0, now - versioned.setAt) };
}
