// Serializes and caches the member list. A *snapshot* is the JSON for GET /v1/members as bytes.
// Clients with the same filter share a snapshot. That includes *watchers*, the clients that get a
// stream of lists.
//
// We reuse a snapshot if it is still right about this agent's own state, and either:
// - nothing has changed since the snapshot was taken, or
// - the snapshot was taken after the request arrived. This lets queued requests share a snapshot
//   even while the cluster keeps changing.
//
// A member's *row* has the facts that seldom change, such as its state and tags. Its
// *measurements*, such as the age of its last heartbeat, change all the time. New measurements
// don't count as a change, or we could hardly ever reuse a snapshot. To keep them fresh, every
// snapshot expires after a second.

import { isDeepStrictEqual } from 'node:util';
import type { AgentHandle } from '../../agent/index.ts';
import type { MemberJson, MemberStateJson, MembersJson } from '../../api-types.ts';
import type { MembersFilter } from '../../client/member-filter.ts';
import { asMonotonic, type Measurements, type MemberRow } from '../../quorum/index.ts';
import {
  changedAtJson,
  isQuorate,
  isStarting,
  MEASUREMENT_GETTERS,
  type MembersHead,
  rowJson,
  selectMembers,
} from './views.ts';

/** Snapshots expire after this long. manual/api.md promises that measurements are no older. */
const MEASUREMENTS_AGE_MS_MAX = 1000;
/** The limit on cached snapshots. We need one because each request can have a new filter. */
const SNAPSHOTS_MAX = 32;
/** The buffer space that we reserve per member, which is enough for a row with a few tags. */
const ESTIMATED_ROW_BYTES = 600;
/** `LineBuilder` collects this much text before it writes to its buffer. */
const PENDING_CHARS_MAX = 16_384;
/** Closes the `members` array and the document. `members` must be the last field. */
const LIST_END = ']}';

export interface Snapshot {
  /** The fields of the document other than `members`. */
  readonly head: MembersHead;
  readonly ownState: OwnState;
  /** The whole document, on one line. */
  readonly line: Buffer;
  /** Each member's row as JSON, without `changedAt` and the measurements. */
  readonly rowTexts: readonly string[];
  readonly takenAtMs: number;
}

/**
 * What a snapshot says about this agent. Most changes to the list raise the counter
 * `view.revision`. These fields can change without that, for example when the lease runs out, so we
 * compare them separately.
 */
interface OwnState {
  readonly sessionNumber: number;
  /** The state of the row that has our name, or null if there is none. */
  readonly state: MemberStateJson | null;
  readonly isQuorate: boolean;
  readonly isStarting: boolean;
}

/** What a watcher remembers of a snapshot, in order to compare it with the next one. */
export type SeenSnapshot = Omit<Snapshot, 'line'>;

/** The cached snapshots of each agent, keyed by filter and ordered from oldest to newest. */
const snapshotCache = new WeakMap<AgentHandle, Map<string, Snapshot>>();

/**
 * Returns a snapshot of the members that match `filter`, from the cache if possible. `askedAtMs` is
 * when the client asked for the list, by `performance.now()`.
 */
export function snapshotFor(
  agent: AgentHandle,
  filter: MembersFilter,
  askedAtMs: number,
): Snapshot {
  const byFilter = prunedCacheOf(agent);
  const key = JSON.stringify(filter);
  const cached = byFilter.get(key);
  if (cached !== undefined && isOwnStateCurrent(cached, agent)) {
    if (cached.takenAtMs > askedAtMs || isUnchanged(cached, agent)) return cached;
  }

  const snapshot = takeSnapshot(agent, filter);
  byFilter.delete(key);
  byFilter.set(key, snapshot);
  return snapshot;
}

/** Whether the snapshot's `ownState` still describes this agent correctly. */
export function isOwnStateCurrent({ ownState }: SeenSnapshot, agent: AgentHandle): boolean {
  return isDeepStrictEqual(ownState, ownStateOf(agent));
}

/** Whether a watcher that has seen `before` should get a new line for `after`. */
export function differsForWatcher(before: SeenSnapshot, after: SeenSnapshot): boolean {
  return (
    !isDeepStrictEqual(before.ownState, after.ownState) ||
    before.head.isCutOff !== after.head.isCutOff ||
    before.head.isSettling !== after.head.isSettling ||
    before.head.isUnstable !== after.head.isUnstable ||
    before.rowTexts.length !== after.rowTexts.length ||
    before.rowTexts.some((text, i) => text !== after.rowTexts[i])
  );
}

/**
 * Returns this agent's current state, cheaply. It reads the clocks, so it shows an expired lease
 * even before the rest of the agent has noticed (R3 in quorum/RULES.md).
 */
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

/** Returns the agent's cached snapshots by filter, after evicting expired and excess ones. */
function prunedCacheOf(agent: AgentHandle): Map<string, Snapshot> {
  const byFilter = snapshotCache.get(agent) ?? new Map<string, Snapshot>();
  snapshotCache.set(agent, byFilter);
  for (const [key, { takenAtMs }] of byFilter) {
    const isFresh = performance.now() - takenAtMs < MEASUREMENTS_AGE_MS_MAX;
    if (isFresh && byFilter.size <= SNAPSHOTS_MAX) break;
    byFilter.delete(key);
  }
  return byFilter;
}

function takeSnapshot(agent: AgentHandle, filter: MembersFilter): Snapshot {
  // We read our own state first, in case the lease ends while we build the list. The snapshot then
  // records the old state, so `isOwnStateCurrent` will detect that it is outdated.
  const ownState = ownStateOf(agent);
  const takenAtMs = performance.now();
  const { view } = agent;
  const now = agent.nowMs();
  const wallOffsetMs = agent.wallClockMs(asMonotonic(0));
  const { head, rows } = selectMembers(agent, filter);
  const rowTexts: string[] = [];

  const line = new LineBuilder(rows.length * ESTIMATED_ROW_BYTES);
  const emptyList: MembersJson = { ...head, members: [] };
  // Write the document up to the opening bracket of `members`.
  line.append(JSON.stringify(emptyList).slice(0, -LIST_END.length));
  for (const [i, row] of rows.entries()) {
    const { fields, start } = rowTextOf(row, wallOffsetMs);
    const measurements = measurementsText(view.measure(row, now));
    rowTexts.push(fields);
    line.append(`${i === 0 ? '' : ','}${start}${measurements}}`);
  }
  line.append(`${LIST_END}\n`);
  return { head, ownState, line: line.finish(), rowTexts, takenAtMs };
}

/**
 * Builds a long line, and moves the text into a buffer in batches. If we kept the strings of 10,000
 * members until the end, V8 would move them to its old generation, and each list would leave 20 MB
 * of garbage there.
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

/** The part of a member's JSON that we can reuse from one snapshot to the next. */
interface RowText {
  /** The fields of `rowJson`, without braces. */
  readonly fields: string;
  /** The member's JSON from its opening brace up to the measurements, including `changedAt`. */
  readonly start: string;
  /**
   * The wall-clock time minus the monotonic time, when we computed `changedAt`. If somebody sets
   * the wall clock, the offset changes, and we have to rebuild the text.
   */
  readonly wallOffsetMs: number;
}

/** The text of each row. A row that changes becomes a new object, and so misses the cache. */
const rowTextCache = new WeakMap<MemberRow, RowText>();

function rowTextOf(row: MemberRow, wallOffsetMs: number): RowText {
  const cached = rowTextCache.get(row);
  if (cached?.wallOffsetMs === wallOffsetMs) return cached;
  const fields = fieldsText(rowJson(row));
  const changedAt = fieldsText(changedAtJson(row.since + wallOffsetMs));
  // `join` makes one contiguous string, and `fields` below shares its memory. With a template
  // literal, V8 would store a tree of the pieces, and would have to walk it for every list.
  const start = ['{', fields, ',', changedAt].join('');
  const text = { fields: start.slice(1, 1 + fields.length), start, wallOffsetMs };
  rowTextCache.set(row, text);
  return text;
}

/** Returns an object as JSON without its braces, so that several can be joined into one. */
function fieldsText(part: Partial<MemberJson>): string {
  return JSON.stringify(part).slice(1, -1);
}

/** A value that a template literal turns into valid JSON, without quotes or escaping. */
type Scalar = number | boolean | null;

const LABELED_GETTERS = Object.entries<(measured: Measurements) => Scalar>(MEASUREMENT_GETTERS).map(
  ([name, read]) => ({ label: `,"${name}":`, read }),
);

/**
 * Returns a member's measurements as JSON fields, with a comma before each. They change too often
 * to be cached, and we format them by hand because `JSON.stringify` is noticeably slower.
 */
function measurementsText(measured: Measurements): string {
  let text = '';
  for (const { label, read } of LABELED_GETTERS) text += `${label}${read(measured)}`;
  return text;
}
