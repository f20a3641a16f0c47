// A *schedule* lists the points at which a run deviates from the normal order of events. The
// director (director.ts) makes one *decision* each time it handles an event, and a schedule refers
// to these decisions by number. A schedule is short enough to type on a command line. With the same
// test scenario (a *story*, see story.ts) and seed, it always reproduces the same run.

/**
 * The ways to deviate at an event.
 * - `lost`: the packet never arrives.
 * - `later`: the packet, or an action of the test such as a lock request, is delayed by a second.
 * - `overtaken`: the event waits until another event has reached the same host, or until no other
 *   event can go first.
 * - `crash-before`, `crash-after`: the host loses power just before or after its write becomes
 *   durable, and restarts.
 *
 * Not every deviation applies to every event.
 */
export const DEVIATION_KINDS = [
  'lost',
  'later',
  'overtaken',
  'crash-before',
  'crash-after',
] as const;
export type DeviationKind = (typeof DEVIATION_KINDS)[number];

export interface Deviation {
  /** The number of the decision, counting from 0. */
  readonly at: number;
  readonly kind: DeviationKind;
}

export type Schedule = readonly Deviation[];

/** Formats a schedule as in `7:lost,12:overtaken`, or as `first-come` if it has no deviations. */
export function formatSchedule(schedule: Schedule): string {
  return schedule.length === 0
    ? FIRST_COME
    : schedule.map(({ at, kind }) => `${at}:${kind}`).join();
}

/** Parses the output of `formatSchedule`. Returns null if the text is not a schedule. */
export function parseSchedule(text: string): Schedule | null {
  const schedule: Deviation[] = [];
  for (const part of text === FIRST_COME ? [] : text.split(',')) {
    const [, at, name] = /^(\d{1,6}):([a-z-]+)$/.exec(part) ?? [];
    const kind = DEVIATION_KINDS.find((candidate) => candidate === name);
    if (at === undefined || kind === undefined) return null;
    schedule.push({ at: Number(at), kind });
  }
  return schedule;
}

const FIRST_COME = 'first-come';
