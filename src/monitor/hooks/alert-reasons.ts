// Decides whether the operator needs a new message from an alert hook, and when it is due.
//
// Most reasons for a message have to apply for a while first. One fault often causes several
// problems, which should share a message. And news of a problem that is over can usually wait for
// the *all-clear*, the message that all is well.
//
// A *receipt* records what a message said (receipts.ts). An *untold episode* is a problem or
// incident that no message has mentioned yet, and that may be over by now (episodes.ts).

import type { HostProblemJson } from '../../api-types.ts';
import type { Situation } from './alert-content.ts';
import type { Episodes } from './episodes.ts';
import type { Exchange } from './receipts.ts';

/** Until the all-clear, we remind the operator this long after the last message. */
const REMINDER_AFTER_MS = 4 * 3_600_000;
/** How long an untold episode waits to be included in another message, before it causes one. */
const UNTOLD_WAIT_MS = 90_000;
/**
 * After a message has listed episodes as over, new episodes only cause a message this much later.
 * Otherwise a fleet with a failover every minute would get a message for each.
 */
const EPISODE_MESSAGE_GAP_MS = 5 * 60_000;

/** The findings of one poll, together with the receipt of the last message. */
export interface Comparison extends Exchange {
  readonly situation: Situation;
  /** The current problems, by the keys that a receipt would have for them. */
  readonly listed: ReadonlyMap<string, HostProblemJson>;
  readonly isAllClear: boolean;
}

interface Facts extends Comparison {
  readonly episodes: Pick<Episodes, 'untold'>;
  readonly doesHookWork: boolean;
}

interface Reason {
  readonly applies: (facts: Facts) => boolean;
  /** How long the reason has to apply without a break before a message is due. */
  readonly waitMs: number;
  /**
   * Whether the message is due even while a problem is in doubt because a host is restarting
   * (doubts.ts). An incident can't wait, because we would forget it if this agent restarted too.
   */
  readonly isSentDespiteDoubts?: true;
}

const REASONS: readonly Reason[] = [
  { applies: hasProblemBegun, waitMs: 30_000 },
  { applies: mayProblemHaveEnded, waitMs: 90_000 },
  { applies: hasUntoldEpisode, waitMs: UNTOLD_WAIT_MS },
  { applies: hasUntoldIncident, waitMs: UNTOLD_WAIT_MS, isSentDespiteDoubts: true },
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
  // Without a receipt, the last message may have listed problems that are over by now.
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
  // We subtract `UNTOLD_WAIT_MS`, because that wait only begins once we return the episode.
  const hasJustReportedEpisodes =
    last !== null &&
    last.earlier.length > 0 &&
    situation.nowMs - last.sentAtMs < EPISODE_MESSAGE_GAP_MS - UNTOLD_WAIT_MS;
  // Episodes from before the last message don't wait. The host that sent it didn't know of them,
  // and if that host kept sending, they would never be reported.
  return episodes.untold(hasJustReportedEpisodes ? last.sentAtMs : Number.POSITIVE_INFINITY);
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
 * Tracks which reasons apply, and when each is due. If one stops applying, its wait starts over.
 */
export class Reasons {
  readonly #dueAtMs = new Map<Reason, number>();

  get isEmpty(): boolean {
    return this.#dueAtMs.size === 0;
  }

  /**
   * Returns when the next message is due, or Infinity if there is no reason for one. Most reasons
   * also wait until `doubtsEndedAtMs`, when doubts (doubts.ts) stopped holding messages back.
   */
  dueAtMs(doubtsEndedAtMs: number): number {
    const times = [...this.#dueAtMs].map(([reason, atMs]) =>
      reason.isSentDespiteDoubts ? atMs : Math.max(atMs, doubtsEndedAtMs),
    );
    return Math.min(...times);
  }

  update(facts: Facts): void {
    const { nowMs } = facts.situation;
    for (const reason of REASONS) {
      if (!reason.applies(facts)) this.#dueAtMs.delete(reason);
      else if (!this.#dueAtMs.has(reason)) this.#dueAtMs.set(reason, nowMs + reason.waitMs);
    }
  }

  clear(): void {
    this.#dueAtMs.clear();
  }
}
