// Encodes and replays the log that follows the snapshot in the state file (state-file.ts). Each
// write adds one *record*, which holds a patch to the previous state (patch.ts) and a checksum.
//
// Most logs drop a last record that fails its checksum, assuming that a crash interrupted the
// write. We can't. Suppose a voter writes a Paxos promise and sends it, and the disk later flips a
// bit in that record. Dropping the record would break the promise (R5 in quorum/RULES.md). So we
// have to tell an interrupted write from damage ("Protocol-Aware Recovery for Consensus-Based
// Storage", Alagappan et al., 2018).
//
// We fill the log with tabs in advance, and records overwrite them. Disks write whole sectors, in
// any order. An interrupted write therefore leaves a last record in which some sector is still all
// tabs. Damage produces zeros, ones or noise, but not a sector of tabs. We drop an invalid record
// if it looks like an interrupted write, and otherwise reject the file.
//
// Each record starts a new block, so a write never touches the blocks of earlier records. Adding a
// record doesn't change the file's size. So a shorter file must have been truncated, and a write
// doesn't have to wait for the file system to record a new size.

import { createHash } from 'node:crypto';
import { applyPatch, createPatch, type Patch } from './patch.ts';

/** The unit in which file systems write. */
export const BLOCK_BYTES = 4096;
/** The smallest unit that a disk writes either completely or not at all. */
export const SECTOR_BYTES = 512;

/**
 * Fills the unused part of the log. JSON.stringify never emits a raw tab, and tools such as jq skip
 * it as white space.
 */
const UNUSED_BYTE = '\t';
const UNUSED_SECTOR = UNUSED_BYTE.repeat(SECTOR_BYTES);

/**
 * The delimiters of a record. They can't occur in a record's body, because JSON.stringify emits no
 * raw line breaks.
 */
const RECORD_START = '\n{';
const RECORD_END = '}\n';
const RECORD_HEADER = /^\n\{"bytes":(\d+),"sha256":"([0-9a-f]{64})","record":/;

/** The content of a record. Later versions may add fields. */
interface RecordBody {
  readonly patch: Patch;
}

/** The end of a log, with everything that we need to add a record. */
export interface LogEnd<State> {
  /** The state after the last record, which the next patch is relative to. */
  readonly state: State;
  /**
   * The checksum of the last record, or of the snapshot if the log is empty. It goes into the next
   * record's checksum, so a record is invalid in any other position or file.
   */
  readonly sha256: string;
  /** Where in the file the next record goes. */
  readonly offset: number;
}

export function emptyLog(bytes: number): string {
  return UNUSED_BYTE.repeat(bytes);
}

/** Returns the record to write at `logEnd.offset`, and the new end of the log. */
export function encodeRecord<State>(
  logEnd: LogEnd<State>,
  state: State,
): { readonly text: string; readonly logEnd: LogEnd<State> } {
  const record: RecordBody = { patch: createPatch(logEnd.state, state) };
  const body = toAscii(JSON.stringify(record));
  const sha256 = checksumOf(logEnd.sha256, body);
  const text = padToBlock(`\n{"bytes":${body.length},"sha256":"${sha256}","record":${body}}\n`);
  return { text, logEnd: { state, sha256, offset: logEnd.offset + text.length } };
}

export type ReplayResult<State> =
  | { readonly kind: 'state'; readonly state: State }
  | { readonly kind: 'damaged'; readonly offset: number };

/**
 * Applies the records in `fileText`, beginning at `start`. Returns the final state, or the offset
 * of the first damaged record.
 */
export function replayLog<State>(fileText: string, start: LogEnd<State>): ReplayResult<State> {
  let { state, sha256, offset } = start;
  while (offset < fileText.length) {
    const tail = fileText.slice(offset);
    const record = parseRecord(tail);
    if (record === null || record.sha256 !== checksumOf(sha256, record.body)) {
      return isEndOfLog(tail, record) ? { kind: 'state', state } : { kind: 'damaged', offset };
    }

    try {
      const { patch } = JSON.parse(record.body) as RecordBody;
      state = applyPatch(state, patch) as State;
    } catch {
      return { kind: 'damaged', offset };
    }
    sha256 = record.sha256;
    offset += roundUpToBlock(record.bytes);
  }
  return { kind: 'state', state };
}

/** A record whose checksum has not been verified yet. */
interface UncheckedRecord {
  readonly sha256: string;
  readonly body: string;
  /** The length of the whole record according to its header, without padding. */
  readonly bytes: number;
}

/** Parses the record at the start of `text`, or returns null if there is no record header. */
function parseRecord(text: string): UncheckedRecord | null {
  const match = RECORD_HEADER.exec(text);
  if (match === null) return null;
  const [header, bodyBytes, sha256 = ''] = match;
  const bodyEnd = header.length + Number(bodyBytes);
  return { sha256, body: text.slice(header.length, bodyEnd), bytes: bodyEnd + RECORD_END.length };
}

/**
 * Classifies the rest of the log when it doesn't start with a valid record. Returns true for unused
 * space or an interrupted write, and false for damage. `record` is null if `tail` has no header.
 */
function isEndOfLog(tail: string, record: UncheckedRecord | null): boolean {
  // We only start writing a record once the previous record is durable. So if another record
  // follows, the invalid record was once complete, and has been damaged since.
  const hasLaterRecord = tail.includes(RECORD_START, 1);
  if (hasLaterRecord) return false;
  // If there is no header, the first sector must be unused: either no write began, or the write was
  // interrupted before that sector reached the disk.
  if (record === null) return tail.startsWith(UNUSED_SECTOR);

  for (let offset = 0; offset < Math.min(record.bytes, tail.length); offset += SECTOR_BYTES) {
    // An unused sector within the record means that the write was interrupted. But if RECORD_END
    // comes before that sector, the record is complete, and the length in its header is damaged.
    if (tail.startsWith(UNUSED_SECTOR, offset)) return !tail.slice(0, offset).includes(RECORD_END);
  }
  return false;
}

/**
 * Returns the SHA-256 of `prefix` and `body`. The prefix is the format version for a snapshot, and
 * the previous checksum for a record.
 */
export function checksumOf(prefix: string | number, body: string): string {
  return createHash('sha256').update(`${prefix} ${body}`).digest('hex');
}

/**
 * Escapes every character that isn't printable ASCII, so that an index into the text is also an
 * offset into the file.
 */
export function toAscii(json: string): string {
  return json.replace(
    /[^ -~]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

export function padToBlock(text: string): string {
  return text.padEnd(roundUpToBlock(text.length), ' ');
}

export function roundUpToBlock(bytes: number): number {
  return Math.ceil(bytes / BLOCK_BYTES) * BLOCK_BYTES;
}
