// Remembers when each problem began and ended, so that an alert can say how long it lasted.
// Otherwise the message after a night without a network would read like the one after a five-second
// failover.
//
// An *episode* is the history of one problem or incident (problems/incidents.ts). It is *untold*
// while no message has mentioned it. We normally keep it until a message has listed it as over, in
// a line that begins with "Earlier". That way, it survives a mail outage. We learn what the last
// message said from its *receipt* (receipts.ts).

import type { HostProblemJson } from '../../api-types.ts';
import { kindOf } from '../problems/problem-kinds.ts';
import { type DatedProblem, keyOf, type Situation, shortHash } from './alert-content.ts';
import { type Exchange, KEYS_MAX, type Receipt } from './receipts.ts';

/** Another host may have noticed and reported an incident this long before we noticed it. */
const POLL_SKEW_MS = 10_000;
/**
 * A problem that returns within this time counts as continuous, because the agent that reports it
 * may just have restarted.
 */
const BREAK_MS = 60_000;
/**
 * How long we keep an episode that has ended, if a message has listed it as open but none has given
 * its duration. That happens when a host that doesn't know the times announces the end.
 */
const LISTED_RETENTION_MS = 5 * 60_000;
/** The most episodes that we keep: as many open and earlier ones as a receipt can name. */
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
type Status =
  /** No message has mentioned it yet, or it has happened again since. */
  | 'untold'
  /** A message has listed it as open, so only its duration remains to be reported. */
  | 'listed';

/** The sightings of one problem, merged into one record. */
interface Episode extends Sighting, DatedProblem {
  /** When it began, or last came back after a break. */
  readonly unbrokenSinceMs: number;
  readonly status: Status;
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

  /**
   * Records what a poll has found, and forgets the episodes that need no further mention. `current`
   * has the current problems by key.
   */
  update(
    situation: Situation,
    current: ReadonlyMap<string, HostProblemJson>,
    exchange: Exchange,
  ): void {
    this.#recordIncidents(situation);
    this.#recordProblems(situation, current, exchange);
    for (const [key, episode] of this.#byKey) {
      const status = nextStatus(key, episode, exchange.last, situation);
      if (status === 'forgotten') this.#byKey.delete(key);
      else this.#byKey.set(key, { ...episode, status });
    }
  }

  #recordIncidents({ incidents, hasMajority }: Situation): void {
    for (const { occurrence, ...incident } of incidents) {
      const key = keyOf(incident.problem);
      // Each occurrence has its own id, so that a message about one doesn't count for the next.
      const id = shortHash(key + occurrence);
      this.#record(key, { ...incident, id, hadMajority: hasMajority, isIncident: true });
    }
  }

  #recordProblems(
    situation: Situation,
    current: ReadonlyMap<string, HostProblemJson>,
    { stillOpen }: Exchange,
  ): void {
    const { nowMs } = situation;
    for (const [key, problem] of current) {
      // A problem counts once it has outlasted its grace period, or a message has listed it.
      if (!situation.lasting.has(problem) && !stillOpen.has(key)) continue;
      // If we have restarted since the problem began, other hosts may know an earlier start.
      const sinceMs = Math.min(situation.beganAtMsOf(problem), stillOpen.get(key) ?? nowMs);
      this.#record(key, { ...sightingNow(key, problem, situation), sinceMs });
    }
  }

  #record(key: string, sighting: Sighting): void {
    const known = this.#byKey.get(key);
    if (known === undefined && this.#byKey.size >= EPISODES_MAX) return;
    this.#byKey.set(key, withSighting(known, sighting));
  }

  /** Returns the untold episodes that deserve a message, and that we last saw before `beforeMs`. */
  untold(beforeMs: number): Episode[] {
    return [...this.#byKey.values()].filter(
      ({ problem, untilMs, status }) =>
        status === 'untold' && !kindOf(problem).isFootnote && untilMs < beforeMs,
    );
  }

  /**
   * Returns since when this problem has gone on without a break, or null if it has no episode or is
   * over.
   */
  unbrokenSince(key: string, nowMs: number): number | null {
    const episode = this.#byKey.get(key);
    if (episode === undefined || nowMs - episode.untilMs > BREAK_MS) return null;
    return episode.unbrokenSinceMs;
  }

  /** Returns a current problem with its time span, even if it is too new to have an episode. */
  withTimeSpan(problem: HostProblemJson, situation: Situation): DatedProblem {
    const key = keyOf(problem);
    const episode = withSighting(this.#byKey.get(key), sightingNow(key, problem, situation));
    return { ...episode, problem };
  }

  /** Returns the episodes that are no longer open, up to as many as a receipt has room for. */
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

/** Returns an episode's status in view of the `last` message, or `forgotten` if we can drop it. */
function nextStatus(
  key: string,
  episode: Episode,
  last: Receipt | null,
  { hasMajority, nowMs }: Situation,
): Status | 'forgotten' {
  if (last !== null && hasReportedEnd(last, episode)) return 'forgotten';

  const isListed = episode.status === 'listed';
  // We have lost the majority, so we can no longer see the problem and won't learn when it ends.
  if (isListed && episode.hadMajority && !hasMajority) return 'forgotten';
  if (last?.open.includes(key)) return 'listed';
  if (isListed && nowMs - episode.untilMs > LISTED_RETENTION_MS) return 'forgotten';
  return episode.status;
}

/** Returns whether the message had this episode under "Earlier", and it hasn't come back since. */
function hasReportedEnd(message: Receipt, episode: Episode): boolean {
  return message.earlier.includes(episode.id) && message.sentAtMs >= episode.untilMs - POLL_SKEW_MS;
}

/**
 * Returns the episode that a new sighting begins, resumes or extends. The result is `untold`, until
 * `nextStatus` finds the problem in the last message.
 */
function withSighting(before: Episode | undefined, next: Sighting): Episode {
  const begun: Episode = {
    ...next,
    unbrokenSinceMs: next.sinceMs,
    isRecurring: false,
    status: 'untold',
  };
  if (before === undefined) return begun;

  const sinceMs = Math.min(before.sinceMs, next.sinceMs);
  const isAfterBreak = next.sinceMs - before.untilMs > BREAK_MS;
  if (isAfterBreak) return { ...begun, sinceMs, isRecurring: true };

  // Keep the first wording, which has the cause. A later one may only say that the service is
  // starting.
  const keepsWording = before.id === next.id && !next.isCorrection;
  return {
    ...begun,
    problem: keepsWording ? before.problem : next.problem,
    sinceMs,
    untilMs: Math.max(before.untilMs, next.untilMs),
    unbrokenSinceMs: Math.min(before.unbrokenSinceMs, next.sinceMs),
    isRecurring: before.isRecurring,
    isIncident: next.isIncident || (before.isIncident && before.status === 'untold'),
  };
}
