// Why the reader of a hook needs a new message, and from when it is due.
//
// Most reasons have to apply for a while. One fault often causes several problems, which should
// share a message, and whatever is over can usually go along with the all-clear.

import type { HostProblemJson } from '../../api-types.ts';
import type { Situation } from './alert-content.ts';
import type { Episodes } from './episodes.ts';
import type { Exchange } from './receipts.ts';

const REPEAT_MS = 4 * 3_600_000;
const UNTOLD_WAIT_MS = 90_000;
/** Otherwise a fleet with a failover every minute would get a message for each. */
const INCIDENT_GAP_MS = 5 * 60_000;

/** What one poll has found, beside what the last message said. */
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
  readonly waitMs: number;
  /** It is due even while a problem is in doubt. If it waited, a restart could make us forget it. */
  readonly isSentDespiteDoubts?: true;
}

const REASONS: readonly Reason[] = [
  { applies: hasProblemBegun, waitMs: 30_000 },
  { applies: mayProblemHaveEnded, waitMs: 90_000 },
  { applies: hasUntoldEpisode, waitMs: UNTOLD_WAIT_MS },
  { applies: hasUntoldIncident, waitMs: UNTOLD_WAIT_MS, isSentDespiteDoubts: true },
  { applies: mustTestHook, waitMs: 90_000 },
  { applies: isAllClearNews, waitMs: 0 },
  { applies: isReminderDue, waitMs: 0 },
];

function hasProblemBegun({ situation, listed, last }: Facts): boolean {
  const told = last?.open ?? [];
  return [...listed].some(
    ([key, problem]) => situation.lasting.has(problem) && !told.includes(key),
  );
}

function mayProblemHaveEnded({ situation, stillOpen, last }: Facts): boolean {
  // Without a receipt, we don't know what the reader was last told.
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

function untoldEpisodes({ situation, episodes, last }: Facts) {
  const hasJustToldOthers =
    last !== null &&
    last.earlier.length > 0 &&
    situation.nowMs - last.sentAtMs < INCIDENT_GAP_MS - UNTOLD_WAIT_MS;
  // After such a message, newer episodes wait for the gap to pass. Older ones don't: its sender
  // didn't know of them, and a host that keeps sending would otherwise starve ours.
  return episodes.untold(hasJustToldOthers ? last.sentAtMs : Number.POSITIVE_INFINITY);
}

function mustTestHook({ situation, doesHookWork }: Facts): boolean {
  return situation.isVoter && !doesHookWork;
}

function isAllClearNews({ isAllClear, last }: Facts): boolean {
  return isAllClear && !last?.isAllClear;
}

function isReminderDue({ situation, last }: Facts): boolean {
  return last !== null && !last.isAllClear && situation.nowMs - last.sentAtMs >= REPEAT_MS;
}

/** The reasons that apply now. One that lapses has to wait anew. */
export class Reasons {
  readonly #dueAtMs = new Map<Reason, number>();

  get isEmpty(): boolean {
    return this.#dueAtMs.size === 0;
  }

  /**
   * Returns when the next message is due, or Infinity if there is no reason for one. Most reasons
   * also wait until `sureSinceMs`, when the last doubt was settled (doubts.ts).
   */
  dueAtMs(sureSinceMs: number): number {
    const times = [...this.#dueAtMs].map(([reason, atMs]) =>
      reason.isSentDespiteDoubts ? atMs : Math.max(atMs, sureSinceMs),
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
