// Validates the name and the zone of this member. Peers reject all packets with invalid facts, so they are checked here, when they are
// set. wire/ checks the facts of other members.

import { travelProblem, utf8Bytes } from '../base/pure/text.ts';
import { LIMITS, type MemberInfo, NAME_PATTERN } from './message.ts';

/** Returns a sentence that says what is invalid, or null. */
export function infoProblem(info: MemberInfo): string | null {
  if (!NAME_PATTERN.test(info.name)) return `the name ${JSON.stringify(info.name)} is not valid`;
  return textProblem('the zone', info.meta.zone, LIMITS.zoneLengthMax);
}

function textProblem(what: string, text: string, bytesMax: number): string | null {
  const problem = travelProblem(text);
  if (problem !== null) return `${what} ${problem}`;
  const bytes = utf8Bytes(text);
  return bytes > bytesMax ? `${what} has ${bytes} bytes, ${bytesMax} is the maximum` : null;
}
