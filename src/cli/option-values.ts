// Parses the values of command-line options. An invalid value becomes a usage error that names the
// command and the option.

import { invalid, ok, type ParseResult } from '../base/parse-result.ts';
import { parseDurationMs, shortDuration } from '../base/time.ts';
import { EXIT, Failure } from './failure.ts';
import type { CommandLine } from './parse.ts';

/** Returns the value of `--flag` as parsed by `parseValue`, or null if the option is not set. */
export function optionOf<Line extends CommandLine, T>(
  args: Line,
  flag: keyof Line & string,
  parseValue: (text: string) => ParseResult<T>,
): T | null {
  const text = Object(args)[flag];
  return typeof text === 'string' ? unwrapOption(args, parseValue(text), `--${flag}: `) : null;
}

/**
 * Returns the duration given with `--flag` in milliseconds, or null if the option is not set. A
 * bare number on the command line means seconds. `min` and `max` are in milliseconds.
 */
export function durationOf<Line extends CommandLine>(
  args: Line,
  flag: keyof Line & string,
  {
    min = 0,
    max = Number.POSITIVE_INFINITY,
  }: { readonly min?: number; readonly max?: number } = {},
): number | null {
  return optionOf(args, flag, (text) => {
    const ms = parseDurationMs(text);
    if (ms === null) return invalid(`'${text}' is not a time`, 'for example 500ms, 10s, 24h');
    return ms >= min && ms <= max
      ? ok(ms)
      : invalid(`'${text}' is out of range`, `from ${shortDuration(min)} to ${shortDuration(max)}`);
  });
}

/**
 * Returns the value in `result`, or throws a usage error. `prefix` names the option in the error's
 * message.
 */
export function unwrapOption<T>(args: CommandLine, result: ParseResult<T>, prefix = ''): T {
  if (result.kind === 'ok') return result.value;
  throw new Failure(EXIT.usage, `${args._[0]}: ${prefix}${result.reason}`, result.hint);
}
