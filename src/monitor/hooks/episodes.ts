// Remembers when each problem began and ended, so that an alert can say whether the problem lasted
// five seconds or all night. We learn of problems from *polls*, our periodic checks of the cluster.
//
// An *episode* is the history of one problem, or of one brief *incident* such as a crash
// (problems/incidents.ts). We normally keep an episode until an alert message has listed it as
// over, under "Earlier". So the operator hears even of a problem that came and went during a mail
// outage. The last message's *receipt* (receipts.ts) tells us what that message listed.

import type { HostProblemJson } from '../../api-types.ts';
import { kindOf } from '../problems/problem-kinds.ts';
import { type DatedProblem, keyOf, type Situation, shortHash } from './alert-content.ts';
import { type Exchange, KEYS_MAX, type Receipt } from './receipts.ts';

/** Another host may have noticed and reported an incident this long before we noticed it. */
const POLL_SKEW_MS = 10_000;
/**
 * A problem that goes away and returns within this time counts as continuous, because the gap may
 * only be a restart of the agent that reports it.
 */
const BREAK_MIN_MS = 60_000;
/**
 * How long we keep an ended episode that a message has listed as open, so that a later message can
 * report its duration. That report may never come, because the host that announces the end may not
 * know the duration.
 */
const LISTED_RETENTION_MS = 5 * 60_000;
/** The maximum number of episodes. A receipt can name KEYS_MAX open and KEYS_MAX ended episodes. */
const EPISODES_MAX = 2 * KEYS_MAX;

/** What one poll has seen of a problem. */
interface Sighting extends Omit<DatedProblem, 'isRecurring'> {
  /** Identifies the episode in a receipt's `earlier` list. */
  readonly id: string;
  readonly hadMajority: boolean;
  /** Whether this is or began as an incident, as when a service crashes and then stays down. */
  readonly isIncident: boolean;
  /** Whether we have since learned the cause, so that this wording replaces the earlier one. */
  readonly isCorrection?: boolean;
}

/** What the operator knows of an episode. */
type EpisodeStatus =
  /** No message has mentioned it yet, or it has happened again since. */
  | 'untold'
  /** A message has listed it as open, so only its duration remains to be reported. */
  | 'listed';

/** The sightings of one problem, merged into one record. */
interface Episode extends Sighting, DatedProblem {
  /** When the problem began, or last came back after a gap of more than BREAK_MIN_MS. */
  readonly unbrokenSinceMs: number;
  readonly status: EpisodeStatus;
}

/** The episodes of one alert hook. */
export class Episodes {
  /** The episodes, by the key of their problem (alert-content.ts). */
  readonly #byKey: Map<string, Episode>;

  constructor(inherited: readonly Episodes[]) {
    this.#byKey = new Map(inherited.flatMap((episodes) => [...episodes.#byKey]));
  }

  get size(): number {
    return this.#byKey.size;
  }

  /** Records what a poll has found, and forgets the episodes that need no further mention. */
  update(
    situation: Situation,
    problemsByKey: ReadonlyMap<string, HostProblemJson>,
    exchange: Exchange,
  ): void {
    this.#recordIncidents(situation);
    this.#recordProblems(situation, problemsByKey, exchange);
    for (const [key, episode] of this.#byKey) {
      const status = nextStatus(key, episode, exchange.last, situation);
      if (status === 'forgotten') this.#byKey.delete(key);
      else this.#byKey.set(key, { ...episode, status });
    }
  }

  #recordIncidents({ incidents, hasMajority }: Situation): void {
    for (const { occurrence, ...incident } of incidents) {
      const key = keyOf(incident.problem);
      // Each occurrence has its own id, so a message about one crash doesn't cover the next.
      const id = shortHash(key + occurrence);
      this.#record(key, { ...incident, id, hadMajority: hasMajority, isIncident: true });
    }
  }

  #recordProblems(
    situation: Situation,
    problemsByKey: ReadonlyMap<string, HostProblemJson>,
    { stillOpen }: Exchange,
  ): void {
    const { nowMs } = situation;
    for (const [key, problem] of problemsByKey) {
      // Skip a problem that is still too new for an alert, unless a message has already listed it.
      if (!situation.lasting.has(problem) && !stillOpen.has(key)) continue;
      // If we have restarted since the problem began, other hosts may know an earlier start.
      const sinceMs = Math.min(situation.beganAtMsOf(problem), stillOpen.get(key) ?? nowMs);
      this.#record(key, { ...sightingNow(key, problem, situation), sinceMs });
    }
  }

  #record(key: string, sighting: Sighting): void {
    const existing = this.#byKey.get(key);
    if (existing === undefined && this.#byKey.size >= EPISODES_MAX) return;
    this.#byKey.set(key, withSighting(existing, sighting));
  }

  /**
   * Returns the episodes that the operator has yet to hear of, and that were last seen before
   * `beforeMs`. Leaves out minor problems (`isFootnote`), which don't cause an alert by themselves.
   */
  untoldBefore(beforeMs: number): Episode[] {
    return [...this.#byKey.values()].filter(
      ({ problem, untilMs, status }) =>
        status === 'untold' && !kindOf(problem).isFootnote && untilMs < beforeMs,
    );
  }

  /** Returns when this problem began or last came back, or null if it is unknown or over. */
  unbrokenSince(key: string, nowMs: number): number | null {
    const episode = this.#byKey.get(key);
    if (episode === undefined || nowMs - episode.untilMs > BREAK_MIN_MS) return null;
    return episode.unbrokenSinceMs;
  }

  /** Returns a current problem with its time span, even if it is too new to have an episode. */
  withTimeSpan(problem: HostProblemJson, situation: Situation): DatedProblem {
    const key = keyOf(problem);
    const episode = withSighting(this.#byKey.get(key), sightingNow(key, problem, situation));
    return { ...episode, problem };
  }

  /** Returns up to KEYS_MAX episodes that are no longer open. */
  ended(openKeys: ReadonlySet<string>): Episode[] {
    return [...this.#byKey]
      .filter(([key]) => !openKeys.has(key))
      .map(([, episode]) => episode)
      .slice(0, KEYS_MAX);
  }
}

function sightingNow(key: string, problem: HostProblemJson, situation: Situation): Sighting {
  return {
    id: key,
    problem,
    sinceMs: situation.beganAtMsOf(problem),
    untilMs: situation.nowMs,
    hadMajority: situation.hasMajority,
    isIncident: false,
  };
}

/** Returns an episode's status after the last message, or `forgotten` if we can drop it. */
function nextStatus(
  key: string,
  episode: Episode,
  lastReceipt: Receipt | null,
  { hasMajority, nowMs }: Situation,
): EpisodeStatus | 'forgotten' {
  if (lastReceipt !== null && hasReportedEnd(lastReceipt, episode)) return 'forgotten';

  const isListed = episode.status === 'listed';
  // We saw this problem while we had a majority. Now we have none, so we can't tell when the
  // problem ends, and would report a wrong duration.
  if (isListed && episode.hadMajority && !hasMajority) return 'forgotten';
  if (lastReceipt?.open.includes(key)) return 'listed';
  if (isListed && nowMs - episode.untilMs > LISTED_RETENTION_MS) return 'forgotten';
  return episode.status;
}

/**
 * Returns whether the receipt lists this episode as over, and the problem hasn't returned since.
 */
function hasReportedEnd(receipt: Receipt, episode: Episode): boolean {
  return receipt.earlier.includes(episode.id) && receipt.sentAtMs >= episode.untilMs - POLL_SKEW_MS;
}

/**
 * Adds a sighting to an episode, or begins a new episode. The status is reset to `untold`.
 * `nextStatus` changes it to `listed` if the last message has the problem as open.
 */
function withSighting(previous: Episode | undefined, sighting: Sighting): Episode {
  const newEpisode: Episode = {
    ...sighting,
    unbrokenSinceMs: sighting.sinceMs,
    isRecurring: false,
    status: 'untold',
  };
  if (previous === undefined) return newEpisode;

  const sinceMs = Math.min(previous.sinceMs, sighting.sinceMs);
  const isAfterBreak = sighting.sinceMs - previous.untilMs > BREAK_MIN_MS;
  if (isAfterBreak) return { ...newEpisode, sinceMs, isRecurring: true };

  // Keep the first wording, which gives the cause. After a service has crashed, for example, a
  // later sighting may say only that the service is starting.
  const keepsWording = previous.id === sighting.id && !sighting.isCorrection;
  return {
    ...newEpisode,
    problem: keepsWording ? previous.problem : sighting.problem,
    sinceMs,
    untilMs: Math.max(previous.untilMs, sighting.untilMs),
    unbrokenSinceMs: Math.min(previous.unbrokenSinceMs, sighting.sinceMs),
    isRecurring: previous.isRecurring,
    isIncident: sighting.isIncident || (previous.isIncident && previous.status === 'untold'),
  };
}
