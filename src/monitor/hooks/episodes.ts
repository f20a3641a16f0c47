// When each problem began and ended. Without that, the message after a night without a network
// would read like the one after a five-second failover. An episode is kept until a message has
// listed it under "Earlier", so it also survives a mail outage.

import type { HostProblemJson } from '../../api-types.ts';
import { kindOf } from '../problems/problem-kinds.ts';
import { type Dated, keyOf, type Situation, shortHash } from './alert-content.ts';
import { type Exchange, KEYS_MAX } from './receipts.ts';

/** Another host may have noticed and reported an incident this long before we noticed it. */
const POLL_SKEW_MS = 10_000;
/** A problem that is back within this time has gone on, for example while its agent restarted. */
const BREAK_MS = 60_000;
/** If another host has announced the end without the times, ours soon stop being of interest. */
const LISTED_KEPT_MS = 5 * 60_000;

interface Sighting extends Omit<Dated, 'isRecurring'> {
  /** What a receipt calls it under `earlier`. */
  readonly id: string;
  readonly hadMajority: boolean;
  readonly isCorrection?: boolean;
}

interface Episode extends Sighting, Dated {
  readonly unbrokenSinceMs: number;
  /** A message has listed it as open, so only its duration is still news. */
  readonly wasListed: boolean;
}

export class Episodes {
  readonly #byKey: Map<string, Episode>;

  constructor(inherited: readonly Episodes[]) {
    this.#byKey = new Map(inherited.flatMap((episodes) => [...episodes.#byKey]));
  }

  get size(): number {
    return this.#byKey.size;
  }

  /** `listed` has the current problems by key. */
  update(
    { incidents, lasting, sinceOf, hasMajority, nowMs }: Situation,
    listed: ReadonlyMap<string, HostProblemJson>,
    { last, stillOpen }: Exchange,
  ): void {
    for (const { occurrence, ...incident } of incidents) {
      const key = keyOf(incident.problem);
      this.#add(key, { ...incident, id: shortHash(key + occurrence), hadMajority: hasMajority });
    }
    for (const [key, problem] of listed) {
      if (!lasting.has(problem) && !stillOpen.has(key)) continue;
      // Other hosts know better if we have restarted since it began.
      const sinceMs = Math.min(sinceOf(problem), stillOpen.get(key) ?? nowMs);
      this.#add(key, { problem, sinceMs, untilMs: nowMs, id: key, hadMajority: hasMajority });
    }

    for (const [key, episode] of this.#byKey) {
      const { id, untilMs, wasListed, hadMajority } = episode;
      const wasMentioned = last?.earlier.includes(id) && last.sentAtMs >= untilMs - POLL_SKEW_MS;
      // It is out of sight rather than over, and we won't learn when it ends.
      const isHidden = wasListed && hadMajority && !hasMajority;
      if (wasMentioned || isHidden) this.#byKey.delete(key);
      else if (last?.open.includes(key)) this.#byKey.set(key, { ...episode, wasListed: true });
      else if (wasListed && nowMs - untilMs > LISTED_KEPT_MS) this.#byKey.delete(key);
    }
  }

  /** Whether the operator has yet to hear of something that we last saw before this time. */
  hasUntold(beforeMs: number): boolean {
    return [...this.#byKey.values()].some(
      ({ problem, untilMs, wasListed }) =>
        !wasListed && !kindOf(problem).isFootnote && untilMs < beforeMs,
    );
  }

  /** Null unless it is going on. */
  unbrokenSince(key: string, nowMs: number): number | null {
    const episode = this.#byKey.get(key);
    return episode && nowMs - episode.untilMs <= BREAK_MS ? episode.unbrokenSinceMs : null;
  }

  /** Dates a current problem, even one that is too new to have an episode. */
  dated(problem: HostProblemJson, { sinceOf, nowMs, hasMajority }: Situation): Dated {
    const id = keyOf(problem);
    const sighting = {
      problem,
      sinceMs: sinceOf(problem),
      untilMs: nowMs,
      id,
      hadMajority: hasMajority,
    };
    return { ...extended(this.#byKey.get(id), sighting), problem };
  }

  /** As many as a receipt has room for. */
  except(openKeys: ReadonlySet<string>): Episode[] {
    const over = [...this.#byKey].flatMap(([key, episode]) => (openKeys.has(key) ? [] : episode));
    return over.slice(0, KEYS_MAX);
  }

  #add(key: string, sighting: Sighting): void {
    if (this.#byKey.has(key) || this.#byKey.size < 2 * KEYS_MAX)
      this.#byKey.set(key, extended(this.#byKey.get(key), sighting));
  }
}

function extended(before: Episode | undefined, next: Sighting): Episode {
  const fresh = { ...next, unbrokenSinceMs: next.sinceMs, isRecurring: false, wasListed: false };
  if (before === undefined) return fresh;
  const sinceMs = Math.min(before.sinceMs, next.sinceMs);
  if (next.sinceMs - before.untilMs > BREAK_MS) return { ...fresh, sinceMs, isRecurring: true };
  return {
    ...fresh,
    // The first wording has the cause, while the last may only say that the service is starting.
    problem: before.id === next.id && !next.isCorrection ? before.problem : next.problem,
    sinceMs,
    untilMs: Math.max(before.untilMs, next.untilMs),
    unbrokenSinceMs: Math.min(before.unbrokenSinceMs, next.sinceMs),
    isRecurring: before.isRecurring,
  };
}
