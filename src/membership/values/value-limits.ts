// Limits the values that one member publishes, because every agent has to store them. The owner and
// the receivers run the same check, so an agent can't publish something that its peers would drop.

import type { Refusal } from '../../base/pure/refusal.ts';
import { utf8ByteLength, validateEncoding } from '../../base/pure/text.ts';
import { tagsOf, validateTagList } from './tags.ts';
import type { Values } from './values.ts';

export const VALUE_LIMITS = {
  countMax: 384,
  keyBytesMax: 80,
  valueBytesMax: 32 * 1024,
  totalBytesMax: 128 * 1024,
} as const;

const KEY_PATTERN = /^[A-Za-z0-9._/-]+$/;

/** Returns why these values are not allowed, or null. */
export function validateValues(values: Values): Refusal {
  const { countMax, keyBytesMax, valueBytesMax, totalBytesMax } = VALUE_LIMITS;
  const { all } = values;
  const tagProblem = validateTagList(tagsOf(values));
  if (tagProblem !== null) return tagProblem;
  if (all.length > countMax) return `a host can publish at most ${countMax} values`;
  if (new Set(all.map(({ key }) => key)).size < all.length) return 'a key appears twice';
  let totalBytes = 0;
  for (const { key, value } of all) {
    if (key.length > keyBytesMax || !KEY_PATTERN.test(key)) {
      return `${JSON.stringify(key)} is not a valid key`;
    }
    const bytes = utf8ByteLength(value);
    if (bytes > valueBytesMax) return `${key} has ${bytes} bytes; the limit is ${valueBytesMax}`;
    const problem = validateEncoding(value);
    if (problem !== null) return `${key} ${problem}`;
    totalBytes += key.length + bytes;
  }
  if (totalBytes <= totalBytesMax) return null;
  return `this host's values would take ${totalBytes} bytes; the limit is ${totalBytesMax}`;
}
