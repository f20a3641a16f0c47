// A schedule of a story: the decisions that deviate from the normal order. It is short enough to type, and always gives the same run.

/**
 * What happens instead of the next event. `overtaken`: another event reaches the same host first. `later`: it arrives a second later, when
 * a retry has begun. `crash-before`, `crash-after`: the host loses power just before or after its state is written, and restarts.
 */
export const TURNS = ['lost', 'later', 'overtaken', 'crash-before', 'crash-after'] as const;
export type Turn = (typeof TURNS)[number];

export interface Deviation {
  /** Decisions are counted from 0. */
  readonly at: number;
  readonly turn: Turn;
}

export type Schedule = readonly Deviation[];

/** For example `7:lost,12:overtaken`, or `first-come` without deviations. */
export function scheduleText(schedule: Schedule): string {
  return schedule.length === 0
    ? FIRST_COME
    : schedule.map(({ at, turn }) => `${at}:${turn}`).join();
}

/** Returns null if the text is not a schedule. */
export function readSchedule(text: string): Schedule | null {
  const schedule: Deviation[] = [];
  for (const part of text === FIRST_COME ? [] : text.split(',')) {
    const [, at, name] = /^(\d{1,6}):([a-z-]+)$/.exec(part) ?? [];
    const turn = TURNS.find((one) => one === name);
    if (at === undefined || turn === undefined) return null;
    schedule.push({ at: Number(at), turn });
  }
  return schedule;
}

const FIRST_COME = 'first-come';
