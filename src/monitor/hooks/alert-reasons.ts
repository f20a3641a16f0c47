// Decides whether the operator needs a new message from an alert hook, and when it is due.
//
// Most reasons for a message have to apply for a while before we send. One fault often causes
// several problems, and the wait lets them share a message. Likewise, the end of a problem can
// share a message with the *all-clear*, the announcement that all is well.
//
// A *receipt* records what a message said (receipts.ts). An *episode* is the history of a problem,
// or of a brief *incident* such as a failover. An episode is *untold* until a message mentions it
// (episodes.ts).

import type { HostProblemJson } from '../../api-types.ts';
import type { Situation } from './alert-content.ts';
import type { Episodes } from './episodes.ts';
import type { Exchange } from './receipts.ts';

/** Until the all-clear, we remind the operator this long after the last message. */
const REMINDER_AFTER_MS = 4 * 3_600_000;
/**
 * How long an untold episode waits for some other message to mention it. After that, we send a
 * message just for the episode.
 */
const UNTOLD_WAIT_MS = 90_000;
/**
 * After a message that lists episodes as over, this much time must pass before a new episode can
 * cause another message. Otherwise, a large cluster with a failover every minute would get a
 * message for each failover.
 */
const EPISODE_MESSAGE_GAP_MS = 5 * 60_000;

/** What one poll (a periodic search for problems) has found, and the last message's receipt. */
export interface Comparison extends Exchange {
  readonly situation: Situation;
  /** The problems that a message would list now, by key (alert-content.ts). */
  readonly listed: ReadonlyMap<string, HostProblemJson>;
  readonly isAllClear: boolean;
}

interface Facts extends Comparison {
  readonly episodes: Pick<Episodes, 'untoldBefore'>;
  readonly doesHookWork: boolean;
}

interface Reason {
  readonly applies: (facts: Facts) => boolean;
  /** How long the reason has to apply without a break before a message is due. */
  readonly waitMs: number;
  /**
   * Whether we send even while a host's restart may be hiding a problem (unconfirmed-repairs.ts).
   * An incident can't wait for the restart to end. We only keep incidents in memory, so we would
   * forget it if this agent restarted next.
   */
  readonly isSentDuringRestarts?: true;
}

const REASONS: readonly Reason[] = [
  { applies: hasProblemBegun, waitMs: 30_000 },
  { applies: mayProblemHaveEnded, waitMs: 90_000 },
  { applies: hasUntoldEpisode, waitMs: UNTOLD_WAIT_MS },
  { applies: hasUntoldIncident, waitMs: UNTOLD_WAIT_MS, isSentDuringRestarts: true },
  { applies: mustTestHook, waitMs: 90_000 },
  { applies: isAllClearDue, waitMs: 0 },
  { applies: isReminderDue, waitMs: 0 },
];

function hasProblemBegun({ situation, listed, last }: Facts): boolean {
  const reportedKeys = last?.open ?? [];
  return [...listed].some(
    ([key, problem]) => situation.lasting.has(problem) && !reportedKeys.includes(key),
  );
}

function mayProblemHaveEnded({ situation, stillOpen, last }: Facts): boolean {
  // We don't know what the last message said, so it may have listed problems that are now over.
  if (last === null) return true;
  // Without a majority, a problem that has disappeared may just be out of sight.
  return situation.hasMajority && stillOpen.size < last.open.length;
}

function hasUntoldEpisode(facts: Facts): boolean {
  return untoldEpisodes(facts).length > 0;
}

function hasUntoldIncident(facts: Facts): boolean {
  return untoldEpisodes(facts).some(({ isIncident }) => isIncident);
}

/** Returns the untold episodes, except those that have to wait for `EPISODE_MESSAGE_GAP_MS`. */
function untoldEpisodes({ situation, episodes, last }: Facts) {
  // An episode that we return still waits for `UNTOLD_WAIT_MS` before it causes a message. So we
  // return it that much before the gap ends.
  const hasJustReportedEpisodes =
    last !== null &&
    last.earlier.length > 0 &&
    situation.nowMs - last.sentAtMs < EPISODE_MESSAGE_GAP_MS - UNTOLD_WAIT_MS;
  // Episodes from before the last message don't wait for the gap. Suppose that only host B knows of
  // an episode, and host A keeps sending messages about others. Each of A's messages would start a
  // new gap, and B's episode would never be reported.
  return episodes.untoldBefore(hasJustReportedEpisodes ? last.sentAtMs : Number.POSITIVE_INFINITY);
}

/** Returns whether we should send a message just to test the hook on this host (alerts.ts). */
function mustTestHook({ situation, doesHookWork }: Facts): boolean {
  return situation.isVoter && !doesHookWork;
}

function isAllClearDue({ isAllClear, last }: Facts): boolean {
  return isAllClear && !last?.isAllClear;
}

function isReminderDue({ situation, last }: Facts): boolean {
  return last !== null && !last.isAllClear && situation.nowMs - last.sentAtMs >= REMINDER_AFTER_MS;
}

/**
 * Tracks which reasons apply, and when each is due. If a reason stops applying, its wait starts
 * over.
 */
export class Reasons {
  readonly #dueAtMsByReason = new Map<Reason, number>();

  get isEmpty(): boolean {
    return this.#dueAtMsByReason.size === 0;
  }

  /**
   * Returns when the next message is due, or Infinity if there is no reason for one. Most reasons
   * aren't due before `repairsConfirmedAtMs`, because until then a restart may have hidden a
   * problem (unconfirmed-repairs.ts).
   */
  dueAtMs(repairsConfirmedAtMs: number): number {
    const times = [...this.#dueAtMsByReason].map(([reason, atMs]) =>
      reason.isSentDuringRestarts ? atMs : Math.max(atMs, repairsConfirmedAtMs),
    );
    return Math.min(...times);
  }

  update(facts: Facts): void {
    const { nowMs } = facts.situation;
    for (const reason of REASONS) {
      if (!reason.applies(facts)) this.#dueAtMsByReason.delete(reason);
      else if (!this.#dueAtMsByReason.has(reason)) {
        this.#dueAtMsByReason.set(reason, nowMs + reason.waitMs);
      }
    }
  }

  clear(): void {
    this.#dueAtMsByReason.clear();
  }
}
