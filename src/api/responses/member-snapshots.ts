// The member list as bytes, shared by everybody who reads or watches it with the same filter.
//
// A snapshot serves a reader if nothing has changed since it was taken, or if it was taken after
// the reader asked. So states and tags are never older than the request, and a crowd that is
// waiting for its turn shares one list even while the fleet keeps changing. Measurements change
// all the time, so they don't count as a change, and a snapshot expires instead.

import type { AgentHandle } from '../../agent/index.ts';
import { rfc3339 } from '../../base/time.ts';
import type { MembersFilter } from '../../client/member-filter.ts';
import { asMonotonic, type MemberRow } from '../../quorum/index.ts';
import {
  isQuorate,
  isStarting,
  type MembersHead,
  measurementsJson,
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

export interface Snapshot {
  readonly head: MembersHead;
  readonly ownState: string;
  /** The whole document, on one line. */
  readonly line: Buffer;
  /** Everything that is worth a new line to a watcher when it changes. */
  readonly facts: readonly unknown[];
  readonly takenAtMs: number;
}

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
  const ownState = ownStateOf(agent);
  const last = byFilter.get(key);
  if (last?.ownState === ownState && (last.takenAtMs > askedAtMs || isUnchanged(last, agent))) {
    return last;
  }

  const snapshot = takeSnapshot(agent, filter, ownState);
  byFilter.delete(key);
  byFilter.set(key, snapshot);
  return snapshot;
}

/** Cheap to compute, and right even if the node hasn't noticed yet that its lease is over (R3). */
export function ownStateOf(agent: AgentHandle): string {
  const { view } = agent;
  const self = view.member(view.name, agent.nowMs(), agent.bootMs());
  return `${view.sessionNumber} ${self?.state} ${isQuorate(agent)} ${isStarting(agent)}`;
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

function takeSnapshot(agent: AgentHandle, filter: MembersFilter, ownState: string): Snapshot {
  const takenAtMs = performance.now();
  const { view } = agent;
  const now = agent.nowMs();
  const wallOffsetMs = agent.wallClockMs(asMonotonic(0));
  const { head, rows } = selectMembers(agent, filter);
  const facts: unknown[] = [ownState, head.isCutOff, head.isSettling, head.isUnstable];

  const line = new LineBuilder(rows.length * ROW_BYTES);
  line.append(`${JSON.stringify(head).slice(0, -1)},"members":[`);
  for (const [i, row] of rows.entries()) {
    const { fields, changedAt } = textOf(row, wallOffsetMs);
    const { phi, load, counter, ageMs, rttMs, isDirect } = measurementsJson(view.measure(row, now));
    facts.push(fields);
    // JSON.stringify would take twice as long.
    line.append(
      `${i === 0 ? '' : ','}${fields},"changedAt":"${changedAt}","phi":${phi},"load":${load},` +
        `"counter":${counter},"ageMs":${ageMs},"rttMs":${rttMs},"isDirect":${isDirect}}`,
    );
  }
  line.append(']}\n');
  return { head, ownState, line: line.finish(), facts, takenAtMs };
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
  /** The row as JSON, without `changedAt` and the closing brace. */
  readonly fields: string;
  readonly changedAt: string;
  /** `changedAt` only holds until somebody sets the clock. */
  readonly wallOffsetMs: number;
}

/** Safe to cache, because a row that changes is replaced. */
const texts = new WeakMap<MemberRow, RowText>();

function textOf(row: MemberRow, wallOffsetMs: number): RowText {
  const cached = texts.get(row);
  if (cached?.wallOffsetMs === wallOffsetMs) return cached;
  const fields = JSON.stringify(rowJson(row)).slice(0, -1);
  const text = { fields, changedAt: rfc3339(row.since + wallOffsetMs), wallOffsetMs };
  texts.set(row, text);
  return text;
}
