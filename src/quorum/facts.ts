// Validates the name and the zone of this member. Peers reject all packets with invalid facts, so they are checked here, when they are
// set. wire/ checks the facts of other members.

import { LIMITS, type MemberInfo, NAME_PATTERN } from './message.ts';

/** Returns a sentence that says what is invalid, or null. */
export function infoProblem(info: MemberInfo): string | null {
  if (!NAME_PATTERN.test(info.name)) return `the name ${JSON.stringify(info.name)} is not valid`;
  return textProblem('the zone', info.meta.zone, LIMITS.zoneLengthMax);
}

// UTF-8 cannot encode an unpaired surrogate, and decoders remove a byte order mark at the start.
const LOST_ON_THE_WAY = /^\ufeff|\p{Surrogate}/u;

/** Returns why a text would not arrive unchanged, or null. */
export function travelProblem(text: string): string | null {
  return LOST_ON_THE_WAY.test(text) ? 'contains half of a character, or begins with a byte order mark' : null;
}

function textProblem(what: string, text: string, bytesMax: number): string | null {
  const problem = travelProblem(text);
  if (problem !== null) return `${what} ${problem}`;
  const bytes = utf8Bytes(text);
  return bytes > bytesMax ? `${what} has ${bytes} bytes, ${bytesMax} is the maximum` : null;
}

export function utf8Bytes(text: string): number {
  let bytes = text.length;
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    if (unit < 0x80) continue;
    bytes += unit < 0x800 ? 1 : 2;
    // A surrogate pair takes 4 bytes in UTF-8, an unpaired one 3.
    if (text.codePointAt(i)! > 0xffff) i += 1;
  }
  return bytes;
}
