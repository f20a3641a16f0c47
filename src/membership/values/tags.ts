// Tags are the values that users set, such as `web=8080`. They end up in terminals and in generated
// configuration files on other hosts, so their rules are stricter than those for internal values.

import type { Refusal } from '../../base/pure/refusal.ts';
import { utf8ByteLength } from '../../base/pure/text.ts';
import type { Values } from './values.ts';

export const TAG_LIMITS = {
  countMax: 32,
  nameLengthMax: 64,
  valueBytesMax: 512,
  totalBytesMax: 2048,
} as const;

const PREFIX = 'tag/';
const NAME_PATTERN = /^[A-Za-z0-9][A-Za-z0-9._-]*$/;
/** Control characters, line breaks, and invisible characters such as changes of direction. */
const UNPRINTABLE = /[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]/u;

/** Returns the key under which a tag is stored among a member's values. */
export function tagKey(name: string): string {
  return PREFIX + name;
}

/** Returns the tags among a member's values, sorted by name. */
export function tagsOf(values: Values): [name: string, value: string][] {
  return values.all
    .filter(({ key }) => key.startsWith(PREFIX))
    .sort((a, b) => (a.key < b.key ? -1 : 1))
    .map(({ key, value }) => [key.slice(PREFIX.length), value]);
}

/** Returns why this tag is not allowed, or null. */
export function validateTag(name: string, value: string): Refusal {
  const { nameLengthMax, valueBytesMax } = TAG_LIMITS;
  if (name.length > nameLengthMax) return `a tag name can have at most ${nameLengthMax} characters`;
  if (!NAME_PATTERN.test(name)) {
    return (
      `${JSON.stringify(name)} is not a valid tag name: start with a letter or digit, and use ` +
      'only letters, digits, dots, hyphens and underscores'
    );
  }
  if (UNPRINTABLE.test(value)) return `the value of ${name} contains an unprintable character`;
  const bytes = utf8ByteLength(value);
  if (bytes <= valueBytesMax) return null;
  return `the value of ${name} has ${bytes} bytes; the limit is ${valueBytesMax}`;
}

/** Returns why one host can't have all of these tags, or null. */
export function validateTagList(tags: readonly [name: string, value: string][]): Refusal {
  const { countMax, totalBytesMax } = TAG_LIMITS;
  if (tags.length > countMax) return `a host can have at most ${countMax} tags`;
  let totalBytes = 0;
  for (const [name, value] of tags) {
    const problem = validateTag(name, value);
    if (problem !== null) return problem;
    totalBytes += name.length + utf8ByteLength(value);
  }
  if (totalBytes <= totalBytesMax) return null;
  return `this host's tags would take ${totalBytes} bytes; the limit is ${totalBytesMax}`;
}
