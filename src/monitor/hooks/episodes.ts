// When each problem began and ended. Without that, the message after a night without a network
// would read like the one after a five-second failover. An episode is kept until a message has
// listed it under "Earlier", so it also survives a mail outage.

import type { HostProblemJson } from '../../api-types.ts';
import { kindOf } from '../problems/problem-kinds.ts';
import { type Dated, keyOf, type Situation, shortHash } from './alert-content.ts';
import { type Exchange, KEYS_MAX, type Receipt } from './receipts.ts';

/** Another host may have noticed and reported an incident this long before we noticed it. */
const POLL_SKEW_MS = 10_000;
/** A problem that is back within this time has gone on, for example while its agent restarted. */
const BREAK_MS = 60_000;
/** If another host has announced the end without the times, ours soon stop being of interest. */
const LISTED_KEPT_MS = 5 * 60_000;
/** Room for as many open and as many earlier problems as one receipt can name. */
const EPISODES_MAX = 2 * KEYS_MAX;

/** What one poll has seen of a problem. */
interface Sighting extends Omit<Dated, 'isRecurring'> {
  /** What a receipt calls it under `earlier`. */
  readonly id: string;
  readonly hadMajority: boolean;
  /** It is or began as an incident, as when a service crashes and then stays down. */
  readonly isIncident: boolean;
  /** We have learned the cause, so this message replaces the earlier one. */
  readonly isCorrection?: boolean;
}

/** What the operator knows of an episode. */
type Status =
  /** Nothing yet. */
  | 'untold'
  /** A message has listed it as open, so only its duration is still news. */
  | 'listed';

/** All sightings of one problem that are still worth telling. */
interface Episode extends Sighting, Dated {
  /** When it began, or last came back after a break. */
  readonly unbrokenSinceMs: number;
  readonly status: Status;
}

export class Episodes {
  /** By the key of the problem (alert-content.ts). */
  readonly #byKey: Map<string, Episode>;

  constructor(inherited: readonly Episodes[]) {
    this.#byKey = new Map(inherited.flatMap((episodes) => [...episodes.#byKey]));
  }

  get size(): number {
    return this.#byKey.size;
  }

  /** Records what a poll has found. `current` has the current problems by key. */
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
      // Other hosts know better if we have restarted since it began.
      const sinceMs = Math.min(situation.sinceOf(problem), stillOpen.get(key) ?? nowMs);
      this.#record(key, { ...sightingNow(key, problem, situation), sinceMs });
    }
  }

  #record(key: string, sighting: Sighting): void {
    const known = this.#byKey.get(key);
    if (known === undefined && this.#byKey.size >= EPISODES_MAX) return;
    this.#byKey.set(key, withSighting(known, sighting));
  }

  /** What the operator has yet to hear of, among the episodes that we last saw before this time. */
  untold(beforeMs: number): Episode[] {
    return [...this.#byKey.values()].filter(
      ({ problem, untilMs, status }) =>
        status === 'untold' && !kindOf(problem).isFootnote && untilMs < beforeMs,
    );
  }

  /** Since when this problem has gone on without a break, or null if it is over. */
  unbrokenSince(key: string, nowMs: number): number | null {
    const episode = this.#byKey.get(key);
    if (episode === undefined || nowMs - episode.untilMs > BREAK_MS) return null;
    return episode.unbrokenSinceMs;
  }

  /** Dates a current problem, even one that is too new to have an episode. */
  dated(problem: HostProblemJson, situation: Situation): Dated {
    const key = keyOf(problem);
    const episode = withSighting(this.#byKey.get(key), sightingNow(key, problem, situation));
    return { ...episode, problem };
  }

  /** The episodes that are no longer open, or as many of them as a receipt has room for. */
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
    sinceMs: situation.sinceOf(problem),
    untilMs: situation.nowMs,
    hadMajority: situation.hasMajority,
    isIncident: false,
  };
}

/** What the operator knows of an episode, given the `last` message. */
function nextStatus(
  key: string,
  episode: Episode,
  last: Receipt | null,
  { hasMajority, nowMs }: Situation,
): Status | 'forgotten' {
  if (last !== null && hasToldEnd(last, episode)) return 'forgotten';

  const isListed = episode.status === 'listed';
  // Without the majority, the problem is out of sight, and we will never learn when it ends.
  if (isListed && episode.hadMajority && !hasMajority) return 'forgotten';
  if (last?.open.includes(key)) return 'listed';
  if (isListed && nowMs - episode.untilMs > LISTED_KEPT_MS) return 'forgotten';
  return episode.status;
}

/** Whether the message had this episode under "Earlier", and it hasn't come back since. */
function hasToldEnd(message: Receipt, episode: Episode): boolean {
  return message.earlier.includes(episode.id) && message.sentAtMs >= episode.untilMs - POLL_SKEW_MS;
}

/**
 * Begins, resumes or extends an episode. A problem that we see now is `untold` again, unless
 * `nextStatus` finds it in the last message.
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

  // Keep the first wording, which has the cause. The last may only say that the service is starting.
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
