// Formats the lines of the agent's log. A file or pipe gets JSON, and a terminal gets this:
//
//   12:03:04.567 INFO  member-joined member=n2 address=10.0.0.2:7946
//
// Names and reasons come from the network, so both formats escape control characters.

import { styleText } from 'node:util';
import { escapeText } from '../../base/escape.ts';

const LEVEL_COLORS: Readonly<Record<string, Parameters<typeof styleText>[0]>> = {
  fatal: 'red',
  error: 'red',
  warn: 'yellow',
  info: 'green',
  debug: 'gray',
};

/**
 * Converts one of pino's JSON lines to the format above. Fields with an empty string are omitted.
 */
export function readableLine(json: string, isColored: boolean): string {
  const { time, level, msg, ...fields } = JSON.parse(json) as Readonly<Record<string, unknown>>;
  const levelLabel = String(level).toUpperCase().padEnd(5);
  const style = LEVEL_COLORS[String(level)];
  const parts = [
    String(time).slice(11, 23),
    isColored && style !== undefined ? styleText(style, levelLabel) : levelLabel,
    valueText(msg),
  ];
  for (const [key, value] of Object.entries(fields)) {
    if (value !== '') parts.push(`${escapeText(key)}=${quoteIfNeeded(value)}`);
  }
  return `${parts.join(' ')}\n`;
}

/**
 * Returns the line as JSON, for a file or pipe. Someone may later print the log on a terminal, so
 * we escape the unsafe characters that JSON.stringify leaves alone, such as U+0080 to U+009F.
 */
export function escapedJsonLine(json: string): string {
  return `${escapeText(json.trimEnd())}\n`;
}

function quoteIfNeeded(value: unknown): string {
  const text = valueText(value);
  return typeof value === 'string' && /[\s"=]/.test(text)
    ? `"${text.replaceAll('"', '\\"')}"`
    : text;
}

function valueText(value: unknown): string {
  return escapeText(typeof value === 'string' ? value : (JSON.stringify(value) ?? ''));
}
