// Condenses the event log into a short history for the web page. Related events become one line,
// such as "h3 took over s2 … s6 from h1", and an event removes the earlier lines that it
// supersedes.

import { type LoggedEvent, runOf } from '../../agent/index.ts';
import { isInternalLock, type ToneJson } from '../../api-types.ts';
import { listOf } from '../../base/pure/text.ts';
import { eventType, subjectOf } from '../../event-types.ts';
import type { IncidentJson } from '../monitor-types.ts';

/** Similar events within this time are merged. */
const GROUP_WINDOW_MS = 10_000;
/** Within this time, the latest event about a host or lock replaces the earlier ones. */
const SUPERSEDE_WINDOW_MS = 60_000;
const LINES_MAX = 60;
const NAMED_MAX = 4;

/**
 * Natural order, so that `s2` comes before `s10`. We reuse one collator because sorting 500 names
 * with `localeCompare` blocks the agent for 40 ms.
 */
export function compareNames(a: string, b: string): number {
  // Created lazily, because it loads tables that an idle agent doesn't need.
  collator ??= new Intl.Collator('en', { numeric: true });
  return collator.compare(a, b);
}
let collator: Intl.Collator | undefined;

/** One line of the timeline: events that differ only in their subject. */
interface Group {
  readonly atMs: number;
  readonly kind: string;
  readonly tone: ToneJson;
  /** Hosts or locks. */
  readonly subjects: Set<string>;
  readonly text: (subjects: string, isPlural: boolean) => string;
  /** How long nobody held the locks. */
  unheldMs: number;
}

/** Takes events oldest first, and returns lines newest first. */
export function timelineOf(events: readonly LoggedEvent[]): IncidentJson[] {
  const groups: Group[] = [];
  /**
   * Removes a subject from recent groups whose kind starts with one of `kinds`. Returns whether it
   * found any.
   */
  const supersede = (
    subject: string,
    kinds: readonly string[],
    atMs: number,
    withinMs = SUPERSEDE_WINDOW_MS,
  ): boolean => {
    let wasFound = false;
    for (const group of groups) {
      const isSuperseded =
        atMs - group.atMs <= withinMs && kinds.some((kind) => group.kind.startsWith(kind));
      if (isSuperseded && group.subjects.delete(subject)) wasFound = true;
    }
    return wasFound;
  };
  const add = (subject: string, line: Omit<Group, 'subjects'>): void => {
    const { atMs, kind, unheldMs } = line;
    let group = groups.findLast(
      (other) =>
        other.kind === kind && other.subjects.size > 0 && atMs - other.atMs <= GROUP_WINDOW_MS,
    );
    if (group === undefined) {
      group = { ...line, subjects: new Set() };
      groups.push(group);
    }
    group.subjects.add(subject);
    group.unheldMs = Math.max(group.unheldMs, unheldMs);
  };

  for (const [i, event] of events.entries()) {
    const { type, member, lock = '' } = event;
    const { tone, text } = eventType(type);
    const atMs = Date.parse(event.occurredAt);
    // A crash leaves no event, so the timeline would pass over it.
    if (i > 0 && runOf(event.id) !== runOf(events[i - 1]!.id))
      add('', { atMs, kind: 'restart', tone: '', text: () => 'this agent restarted', unheldMs: 0 });
    if (tone === null || isInternalLock(lock)) continue;
    const addToTimeline = (shownTone: ToneJson = tone, unheldMs = 0, kind: string = type): void => {
      const describe: Group['text'] = (subjects, isPlural) =>
        text(subjects, { ...event, isPlural }) + (event.isLate ? ' while this host was away' : '');
      const key = `${kind} ${describe('…', false)}`;
      add(subjectOf(event), { atMs, kind: key, tone: shownTone, text: describe, unheldMs });
    };
    switch (type) {
      case 'lock-acquired': {
        const wasLost = supersede(lock, ['lock-lost'], atMs);
        supersede(lock, ['lock-'], atMs);
        const { previousHolder = member, unheldMs } = event;
        // Two failovers within a minute would look like one, so nothing supersedes that kind.
        const kind = wasLost ? 'failover' : type;
        if (previousHolder === member) addToTimeline();
        else addToTimeline('healthy', unheldMs, kind);
        break;
      }
      case 'lock-released': {
        // A job that runs every minute must not fill the list.
        supersede(lock, ['lock-released'], atMs, Number.POSITIVE_INFINITY);
        supersede(lock, ['lock-acquired'], atMs);
        // If an operator just stopped the lock, or its job just ended, that line says enough.
        const isExplained = groups.some(
          (group) =>
            /^(lock-stopped|job)/.test(group.kind) &&
            group.subjects.has(lock) &&
            atMs - group.atMs <= SUPERSEDE_WINDOW_MS,
        );
        if (!isExplained) addToTimeline();
        break;
      }
      case 'job-done':
      case 'job-failed':
        supersede(lock, ['job', 'lock-released'], atMs, Number.POSITIVE_INFINITY);
        supersede(lock, ['lock-acquired'], atMs);
        addToTimeline();
        break;
      case 'member-alive':
        // A suspicion that cleared up quickly isn't worth a line.
        if (!supersede(member, ['member-suspect'], atMs)) addToTimeline();
        break;
      case 'member-fenced':
      case 'member-failed':
      case 'member-stopped':
      case 'member-left':
        supersede(member, ['member-suspect'], atMs);
        addToTimeline();
        break;
      case 'leader-changed':
        supersede('', [type], atMs);
        addToTimeline();
        break;
      default:
        addToTimeline();
    }
  }
  return groups
    .filter(({ subjects }) => subjects.size > 0)
    .slice(-LINES_MAX)
    .reverse()
    .map(({ atMs, tone, subjects, text, unheldMs }) => {
      const gap = unheldMs >= 1000 ? ` within ${(unheldMs / 1000).toFixed(1)} s` : '';
      return {
        occurredAt: new Date(atMs).toISOString(),
        tone,
        text: text(formatNames([...subjects]), subjects.size > 1) + gap,
      };
    });
}

/** Formats names as `a, s2 … s6 and 3 more`: sorted, with consecutive numbers as a range. */
export function formatNames(names: readonly string[]): string {
  const ranges: string[][] = [];
  for (const name of names.toSorted(compareNames)) {
    const range = ranges.at(-1);
    if (range !== undefined && isSuccessor(range.at(-1)!, name)) range.push(name);
    else ranges.push([name]);
  }
  const parts = ranges.flatMap((range) =>
    range.length > 2
      ? [{ text: `${range[0]} … ${range.at(-1)}`, count: range.length }]
      : range.map((text) => ({ text, count: 1 })),
  );
  // "and 1 more" would take as much room as the name itself.
  const shownCount = parts.length === NAMED_MAX + 1 ? parts.length : NAMED_MAX;
  const rest = parts.slice(shownCount).reduce((sum, { count }) => sum + count, 0);
  const shown = parts.slice(0, shownCount).map(({ text }) => text);
  return listOf(rest === 0 ? shown : [...shown, `${rest} more`]);
}

function isSuccessor(name: string, next: string): boolean {
  const numbered = /^(.*?)(\d{1,9})$/;
  const first = numbered.exec(name);
  const second = numbered.exec(next);
  if (first === null || second === null) return false;
  return first[1] === second[1] && Number(first[2]) + 1 === Number(second[2]);
}
