// A service's *definition* is its settings, together with their canonical TOML text. That text is
// what `services add` and `services fetch` write.
//
// An administrator reads another host's definition before accepting it, and TOML offers many ways
// to mislead a reader: a command that looks like a comment inside a multi-line string, a key
// spelled with escapes, a right-to-left override, or a thousand blank lines. Rather than looking
// for each trick, we throw the other host's text away. We keep only the values, and write them out
// again in printable ASCII, one line per setting.

import { createHash } from 'node:crypto';
import { parseService, SERVICE_KEYS, type ServiceFile } from '../service-file.ts';

export interface Definition {
  /** The keys and values, as in the file. */
  readonly settings: Readonly<Record<string, unknown>>;
  /** The same settings, parsed and validated. */
  readonly file: ServiceFile;
  /** The canonical TOML text, which we show to the user and write to the file. */
  readonly text: string;
  /** What `sha256sum` prints for the written file. */
  readonly sha256: string;
}

/**
 * Validates a service's settings and returns its definition. If they are invalid, it calls `fail`,
 * which must throw.
 */
export function definitionOf(
  name: string,
  settings: Readonly<Record<string, unknown>>,
  fail: (reason: string, hint: string) => never,
): Definition {
  const fileSettings = new Map(
    Object.entries(settings).map(([key, value]) => [key, { value, line: 1 }]),
  );
  const file = parseService(name, fileSettings, (_, { reason, hint }) => fail(reason, hint));
  const text = SERVICE_KEYS.filter((key) => fileSettings.has(key))
    .map((key) => `${key} = ${tomlValue(settings[key])}\n`)
    .join('');
  return { settings, file, text, sha256: createHash('sha256').update(text).digest('hex') };
}

/**
 * Formats a value as TOML, and escapes every character that isn't printable ASCII. For the values
 * that a service can have, JSON is valid TOML.
 */
function tomlValue(value: unknown): string {
  return JSON.stringify(value).replace(/[^ -~]/gu, (character) => {
    const hex = character.codePointAt(0)!.toString(16);
    return hex.length <= 4 ? `\\u${hex.padStart(4, '0')}` : `\\U${hex.padStart(8, '0')}`;
  });
}
