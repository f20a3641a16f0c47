// Checks text that is about to be sent to other hosts, and formats lists of names.

import type { Refusal } from './refusal.ts';

// UTF-8 cannot encode an unpaired surrogate, and decoders remove a byte order mark at the start.
const LOST_IN_ENCODING = /^\ufeff|\p{Surrogate}/u;

/** Returns the reason why UTF-8 wouldn't preserve `text`, or null if it would. */
export function validateEncoding(text: string): Refusal {
  return LOST_IN_ENCODING.test(text)
    ? 'contains half of a character, or begins with a byte order mark'
    : null;
}

export function utf8ByteLength(text: string): number {
  let bytes = text.length;
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    if (unit < 0x80) continue;
    bytes += unit < 0x800 ? 1 : 2;
    // A surrogate pair takes 4 bytes: we have counted 3 for this half, and 1 for the next.
    if (text.codePointAt(i)! > 0xffff) i += 1;
  }
  return bytes;
}

/** Joins names as `a`, `a and b`, or `a, b and c`. */
export function listOf(names: readonly string[]): string {
  return names.length < 2 ? names.join() : `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`;
}

const LISTED_NAMES_MAX = 8;

/** Like `listOf`, but a long list ends with `and 12 more`. */
export function shortListOf(names: readonly string[]): string {
  const omittedCount = names.length - LISTED_NAMES_MAX;
  return listOf(
    omittedCount > 1 ? [...names.slice(0, LISTED_NAMES_MAX), `${omittedCount} more`] : names,
  );
}
