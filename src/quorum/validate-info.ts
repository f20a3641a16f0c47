// Validates our own name and zone. Peers would drop packets with invalid ones, so we catch the
// mistake here, where we can tell the user. network/wire/ validates what others send us.

import type { Refusal } from '../base/pure/refusal.ts';
import { utf8ByteLength, validateEncoding } from '../base/pure/text.ts';
import { LIMITS, type MemberInfo, NAME_PATTERN } from './message.ts';

/** Returns what is wrong with the name or the zone, or null if both are valid. */
export function validateInfo(info: MemberInfo): Refusal {
  if (!NAME_PATTERN.test(info.name)) return `the name ${JSON.stringify(info.name)} is not valid`;
  return validateText('the zone', info.meta.zone, LIMITS.zoneLengthMax);
}

function validateText(label: string, text: string, bytesMax: number): Refusal {
  const problem = validateEncoding(text);
  if (problem !== null) return `${label} ${problem}`;
  const bytes = utf8ByteLength(text);
  return bytes > bytesMax ? `${label} has ${bytes} bytes, ${bytesMax} is the maximum` : null;
}
