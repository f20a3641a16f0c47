// Condenses the event log into a short history for the web page. Also has `formatNames`, which
// abbreviates lists of names for the rest of the monitor.
//
// The *subject* of an event is the host or lock that it is about. Events that differ only in their
// subject share one line, such as "h3 took over s2 … s6 from h1". An event can also *supersede*
// earlier lines: its subject is removed from them. For example, once host A has failed, we remove A
// from the line that called it suspect.

import { type LoggedEvent, runOf } from '../../agent/index.ts';
import { type EventTypeJson, isInternalLock, type ToneJson } from '../../api-types.ts';
import { listOf } from '../../base/pure/text.ts';
import { eventType, subjectOf } from '../../event-types.ts';
import type { IncidentJson } from '../monitor-types.ts';

/** Similar events share a line if they occur within this time of the line's first event. */
const GROUP_WINDOW_MS = 10_000;
/** A line is *recent* for this long after its first event (see SUPERSEDES and OMITTED_AFTER). */
const RECENT_WINDOW_MS = 60_000;
const LINES_MAX = 60;
/** How many names or ranges `formatNames` shows before "and N more". */
const NAMES_MAX = 4;

/**
 * Compares names in natural order, so that `s2` comes before `s10`. We reuse one collator because
 * sorting 500 names with `localeCompare` blocks the agent for 40 ms.
 */
export function compareNames(a: string, b: string): number {
  // Created lazily, because it loads tables that an idle agent doesn't need.
  collator ??= new Intl.Collator('en', { numeric: true });
  return collator.compare(a, b);
}
let collator: Intl.Collator | undefined;

/**
 * The type of a line. Most are event types. In addition, `failover` is the takeover of a lost lock,
 * and `restart` is a restart of this agent.
 */
type LineType = EventTypeJson | 'failover' | 'restart';

/** The types of earlier lines that one type of event supersedes. */
interface SupersededTypes {
  /** The types of line that are superseded only while they are recent. */
  readonly recent: readonly LineType[];
  /**
   * The types that are superseded at any age. Otherwise, a job that runs often would fill the
   * timeline with its old results.
   */
  readonly anyAge?: readonly LineType[];
}

const JOB_RESULTS = ['job-done', 'job-failed'] as const;

/**
 * For each type of event, the earlier lines that it supersedes. A `failover` line is never
 * superseded. If it were, two failovers of a lock within a minute would look like one.
 */
const SUPERSEDES: Readonly<Partial<Record<EventTypeJson, SupersededTypes>>> = {
  'lock-acquired': {
    recent: ['lock-acquired', 'lock-released', 'lock-lost', 'lock-stopped', 'lock-started'],
  },
  'lock-released': { recent: ['lock-acquired'], anyAge: ['lock-released'] },
  'job-done': { recent: ['lock-acquired'], anyAge: ['lock-released', ...JOB_RESULTS] },
  'job-failed': { recent: ['lock-acquired'], anyAge: ['lock-released', ...JOB_RESULTS] },
  'member-alive': { recent: ['member-suspect'] },
  'member-fenced': { recent: ['member-suspect'] },
  'member-failed': { recent: ['member-suspect'] },
  'member-stopped': { recent: ['member-suspect'] },
  'member-left': { recent: ['member-suspect'] },
  'leader-changed': { recent: ['leader-changed'] },
};

/**
 * For each type of event, the types of line that make it redundant. Such a line must be recent and
 * have the same subject. The event then gets no line.
 */
const OMITTED_AFTER: Readonly<Partial<Record<EventTypeJson, readonly LineType[]>>> = {
  // If an operator just stopped the lock, or its job just ended, that line says enough.
  'lock-released': ['lock-stopped', ...JOB_RESULTS],
  // A suspicion that cleared up quickly isn't worth a line.
  'member-alive': ['member-suspect'],
};

/** What a line says, apart from its subjects. */
interface Statement {
  readonly type: LineType;
  readonly tone: ToneJson;
  readonly text: (subjects: string, isPlural: boolean) => string;
  /** For a takeover, how long the lock had no holder. Otherwise 0. */
  readonly unheldMs: number;
}

const RESTART: Statement = {
  type: 'restart',
  tone: '',
  text: () => 'this agent restarted',
  unheldMs: 0,
};

/** One line of the timeline: events that differ only in their subject. */
interface Line extends Statement {
  /** The time of the line's first event. */
  readonly atMs: number;
  /**
   * The line's text with a placeholder for the subjects. An event can only be added to the line if
   * the event's text has the same template.
   */
  readonly template: string;
  /** The hosts or locks that the line is about. If all have been removed, the line isn't shown. */
  readonly subjects: Set<string>;
  /** The longest `unheldMs` among the line's events. */
  unheldMs: number;
}

/**
 * Builds the timeline from `events`, which must be oldest first. Returns the lines newest first.
 */
export function timelineOf(events: readonly LoggedEvent[]): IncidentJson[] {
  const timeline = new Timeline();
  for (const [i, event] of events.entries()) {
    const atMs = Date.parse(event.occurredAt);
    // A crash logs no event, so we detect restarts from the event ids instead. Each id includes a
    // run number, which changes when the agent restarts.
    const isAfterRestart = i > 0 && runOf(event.id) !== runOf(events[i - 1]!.id);
    if (isAfterRestart) timeline.add(RESTART, '', atMs);

    const { tone } = eventType(event.type);
    // The tone is the line's color. A null tone means that the web page hides this type of event.
    if (tone === null || isInternalLock(event.lock ?? '')) continue;
    const subject = subjectOf(event);
    // Look at the earlier lines before this event supersedes them.
    const statement = statementFor(event, tone, timeline.recentTypes(subject, atMs));
    timeline.supersede(event.type, subject, atMs);
    if (statement !== null) timeline.add(statement, subject, atMs);
  }
  return timeline.lines.slice(-LINES_MAX).reverse().map(lineJson);
}

/**
 * Returns what to say about an event, or null if recent lines already say enough. `recentTypes` has
 * the types of the recent lines about the event's subject.
 */
function statementFor(
  event: LoggedEvent,
  tone: ToneJson,
  recentTypes: readonly LineType[],
): Statement | null {
  const { type, member, previousHolder = member, unheldMs = 0 } = event;
  if (OMITTED_AFTER[type]?.some((earlier) => recentTypes.includes(earlier))) return null;

  const suffix = event.isLate ? ' while this host was away' : '';
  const text = (subjects: string, isPlural: boolean): string =>
    eventType(type).text(subjects, { ...event, isPlural }) + suffix;
  // A takeover is a lock moving to another host. If we don't know the previous holder, it defaults
  // to `member` (the new holder), so the event doesn't count as a takeover.
  const isTakeover = type === 'lock-acquired' && previousHolder !== member;
  if (!isTakeover) return { type, tone, text, unheldMs: 0 };
  return {
    type: recentTypes.includes('lock-lost') ? 'failover' : type,
    tone: 'healthy',
    text,
    unheldMs,
  };
}

/** The lines of a timeline while it is being built, one event at a time. */
class Timeline {
  /** All lines, oldest first, including those that have no subjects left. */
  readonly #lines: Line[] = [];

  get lines(): readonly Line[] {
    return this.#lines.filter(({ subjects }) => subjects.size > 0);
  }

  /** Returns the types of the lines about `subject` that are recent at `atMs`. */
  recentTypes(subject: string, atMs: number): LineType[] {
    return this.#lines
      .filter((line) => isRecent(line, atMs) && line.subjects.has(subject))
      .map(({ type }) => type);
  }

  /** Removes `subject` from the lines that an event of this type supersedes. */
  supersede(type: EventTypeJson, subject: string, atMs: number): void {
    const superseded = SUPERSEDES[type];
    if (superseded === undefined) return;
    const { recent, anyAge = [] } = superseded;
    for (const line of this.#lines) {
      if (anyAge.includes(line.type) || (isRecent(line, atMs) && recent.includes(line.type))) {
        line.subjects.delete(subject);
      }
    }
  }

  /**
   * Adds the subject to a line that has the same type and text, and began within the last
   * GROUP_WINDOW_MS. If there is no such line, begins a new one.
   */
  add(statement: Statement, subject: string, atMs: number): void {
    const template = statement.text('…', false);
    const matchingLine = this.#lines.findLast(
      (line) =>
        line.type === statement.type &&
        line.template === template &&
        line.subjects.size > 0 &&
        atMs - line.atMs <= GROUP_WINDOW_MS,
    );
    if (matchingLine === undefined) {
      this.#lines.push({ ...statement, atMs, template, subjects: new Set([subject]) });
    } else {
      matchingLine.subjects.add(subject);
      matchingLine.unheldMs = Math.max(matchingLine.unheldMs, statement.unheldMs);
    }
  }
}

function isRecent(line: Line, atMs: number): boolean {
  return atMs - line.atMs <= RECENT_WINDOW_MS;
}

function lineJson({ atMs, tone, subjects, text, unheldMs }: Line): IncidentJson {
  const gapText = unheldMs >= 1000 ? ` within ${(unheldMs / 1000).toFixed(1)} s` : '';
  return {
    occurredAt: new Date(atMs).toISOString(),
    tone,
    text: text(formatNames([...subjects]), subjects.size > 1) + gapText,
  };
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
  const shownCount = parts.length === NAMES_MAX + 1 ? parts.length : NAMES_MAX;
  const omittedCount = parts.slice(shownCount).reduce((sum, { count }) => sum + count, 0);
  const shown = parts.slice(0, shownCount).map(({ text }) => text);
  return listOf(omittedCount === 0 ? shown : [...shown, `${omittedCount} more`]);
}

/** Returns true if `next` is `name` with its final number increased by one, as `s3` is to `s2`. */
function isSuccessor(name: string, next: string): boolean {
  const numberedNamePattern = /^(.*?)(\d{1,9})$/;
  const first = numberedNamePattern.exec(name);
  const second = numberedNamePattern.exec(next);
  if (first === null || second === null) return false;
  return first[1] === second[1] && Number(first[2]) + 1 === Number(second[2]);
}
