// The member list as bytes, shared by everybody who reads or watches it with the same filter.
//
// A snapshot serves a reader if nothing has changed since it was taken, or if it was taken after
// the reader asked. So states and tags are never older than the request, and a crowd that is
// waiting for its turn shares one list even while the fleet keeps changing. Measurements change
// all the time, so they don't count as a change, and a snapshot expires instead.

import { isDeepStrictEqual } from 'node:util';
import type { AgentHandle } from '../../agent/index.ts';
import type { MemberJson, MemberStateJson, MembersJson } from '../../api-types.ts';
import type { MembersFilter } from '../../client/member-filter.ts';
import { asMonotonic, type Measurements, type MemberRow } from '../../quorum/index.ts';
import {
  changedAtJson,
  isQuorate,
  isStarting,
  MEASURED_FIELDS,
  type MembersHead,
  rowJson,
  selectMembers,
} from './views.ts';

/** api.md promises this. */
const MEASUREMENTS_AGE_MS_MAX = 1000;
/** A client can make up a new filter for each request, so we only keep the newest snapshots. */
const SNAPSHOTS_MAX = 32;
/** Enough for a row with a few tags. */
const ROW_BYTES = 600;
const PENDING_CHARS_MAX = 16_384;
/** Closes the array of members, and the document in which it is the last field. */
const LIST_END = ']}';

export interface Snapshot {
  readonly head: MembersHead;
  readonly ownState: OwnState;
  /** The whole document, on one line. */
  readonly line: Buffer;
  /** For each member, the text of `rowJson`, which leaves out `changedAt` and the measurements. */
  readonly rowTexts: readonly string[];
  readonly takenAtMs: number;
}

/** What a list says about this agent. It can change with time alone, without a new revision. */
interface OwnState {
  readonly sessionNumber: number;
  /** The state of the row that has our name, or null if there is none. */
  readonly state: MemberStateJson | null;
  readonly isQuorate: boolean;
  readonly isStarting: boolean;
}

/** What a watcher remembers of a snapshot, in order to compare it with the next one. */
export type SeenSnapshot = Omit<Snapshot, 'line'>;

/** By agent, and then by filter, oldest first. */
const snapshots = new WeakMap<AgentHandle, Map<string, Snapshot>>();

/** `askedAtMs` is a time from `performance.now()`. */
export function snapshotFor(
  agent: AgentHandle,
  filter: MembersFilter,
  askedAtMs: number,
): Snapshot {
  const byFilter = recentSnapshots(agent);
  const key = JSON.stringify(filter);
  const last = byFilter.get(key);
  if (last !== undefined && isOwnStateCurrent(last, agent)) {
    if (last.takenAtMs > askedAtMs || isUnchanged(last, agent)) return last;
  }

  const snapshot = takeSnapshot(agent, filter);
  byFilter.delete(key);
  byFilter.set(key, snapshot);
  return snapshot;
}

/** Whether the snapshot still describes this agent's own session, state and lease correctly. */
export function isOwnStateCurrent({ ownState }: SeenSnapshot, agent: AgentHandle): boolean {
  return isDeepStrictEqual(ownState, ownStateOf(agent));
}

/** Whether a watcher that has seen `before` should get a new line for `after`. */
export function isNews(before: SeenSnapshot, after: SeenSnapshot): boolean {
  return (
    !isDeepStrictEqual(before.ownState, after.ownState) ||
    before.head.isCutOff !== after.head.isCutOff ||
    before.head.isSettling !== after.head.isSettling ||
    before.head.isUnstable !== after.head.isUnstable ||
    before.rowTexts.length !== after.rowTexts.length ||
    before.rowTexts.some((text, i) => text !== after.rowTexts[i])
  );
}

/** Cheap to compute, and right even if the node hasn't noticed yet that its lease is over (R3). */
function ownStateOf(agent: AgentHandle): OwnState {
  const { view } = agent;
  const self = view.member(view.name, agent.nowMs(), agent.bootMs());
  return {
    sessionNumber: view.sessionNumber,
    state: self?.state ?? null,
    isQuorate: isQuorate(agent),
    isStarting: isStarting(agent),
  };
}

function isUnchanged({ head }: Snapshot, { view, events }: AgentHandle): boolean {
  return head.revision === view.revision && head.eventId === events.lastId;
}

function recentSnapshots(agent: AgentHandle): Map<string, Snapshot> {
  const byFilter = snapshots.get(agent) ?? new Map<string, Snapshot>();
  snapshots.set(agent, byFilter);
  for (const [key, { takenAtMs }] of byFilter) {
    const isFresh = performance.now() - takenAtMs < MEASUREMENTS_AGE_MS_MAX;
    if (isFresh && byFilter.size <= SNAPSHOTS_MAX) break;
    byFilter.delete(key);
  }
  return byFilter;
}

function takeSnapshot(agent: AgentHandle, filter: MembersFilter): Snapshot {
  // We read this first, so that a lease that ends while we build the list outdates the snapshot.
  const ownState = ownStateOf(agent);
  const takenAtMs = performance.now();
  const { view } = agent;
  const now = agent.nowMs();
  const wallOffsetMs = agent.wallClockMs(asMonotonic(0));
  const { head, rows } = selectMembers(agent, filter);
  const rowTexts: string[] = [];

  const line = new LineBuilder(rows.length * ROW_BYTES);
  const emptyList: MembersJson = { ...head, members: [] };
  line.append(JSON.stringify(emptyList).slice(0, -LIST_END.length));
  for (const [i, row] of rows.entries()) {
    const { fields, start } = textOf(row, wallOffsetMs);
    const measurements = measurementsText(view.measure(row, now));
    rowTexts.push(fields);
    line.append(`${i === 0 ? '' : ','}${start}${measurements}}`);
  }
  line.append(`${LIST_END}\n`);
  return { head, ownState, line: line.finish(), rowTexts, takenAtMs };
}

/**
 * Encodes text as it comes. If 10,000 strings were all kept until the end, they would outlive the
 * young generation, and each list would leave 20 MB of garbage.
 */
class LineBuilder {
  #buffer: Buffer;
  #length = 0;
  #pending = '';

  constructor(expectedBytes: number) {
    this.#buffer = Buffer.allocUnsafe(expectedBytes);
  }

  append(text: string): void {
    this.#pending += text;
    if (this.#pending.length >= PENDING_CHARS_MAX) this.#encodePending();
  }

  finish(): Buffer {
    this.#encodePending();
    return this.#buffer.subarray(0, this.#length);
  }

  #encodePending(): void {
    const neededBytes = this.#length + Buffer.byteLength(this.#pending);
    if (neededBytes > this.#buffer.length) {
      this.#buffer = Buffer.concat([this.#buffer], 2 * neededBytes);
    }
    this.#length += this.#buffer.write(this.#pending, this.#length);
    this.#pending = '';
  }
}

interface RowText {
  /** The fields of `rowJson`, without braces. */
  readonly fields: string;
  /** The member's JSON from its opening brace up to the measurements, including `changedAt`. */
  readonly start: string;
  /** `changedAt` only holds until somebody sets the clock. */
  readonly wallOffsetMs: number;
}

/** Safe to cache, because a row that changes is replaced. */
const texts = new WeakMap<MemberRow, RowText>();

function textOf(row: MemberRow, wallOffsetMs: number): RowText {
  const cached = texts.get(row);
  if (cached?.wallOffsetMs === wallOffsetMs) return cached;
  const fields = fieldsText(rowJson(row));
  const changedAt = fieldsText(changedAtJson(row.since + wallOffsetMs));
  // `join` copies the pieces into one block of memory. A template would only link them, and every
  // list would have to follow those links again. The slice shares that block.
  const start = ['{', fields, ',', changedAt].join('');
  const text = { fields: start.slice(1, 1 + fields.length), start, wallOffsetMs };
  texts.set(row, text);
  return text;
}

/** Returns an object as JSON without its braces, so that several can be joined into one. */
function fieldsText(part: Partial<MemberJson>): string {
  return JSON.stringify(part).slice(1, -1);
}

/** A value that a template string writes as JSON does, since it needs no quotes or escaping. */
type Scalar = number | boolean | null;

const MEASURED_LABELS = Object.entries<(measured: Measurements) => Scalar>(MEASURED_FIELDS).map(
  ([name, read]) => ({ label: `,"${name}":`, read }),
);

/**
 * Returns the third part of `memberJson`, with a comma before each field. It can't be cached, and
 * `JSON.stringify` would make a list noticeably slower.
 */
function measurementsText(measured: Measurements): string {
  let text = '';
  for (const { label, read } of MEASURED_LABELS) text += `${label}${read(measured)}`;
  return text;
}
