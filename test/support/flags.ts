// Parses the command lines of our `npm run` scripts. After a bad option, the script suggests --help
// and exits with code 64.

import { type ParseArgsConfig, parseArgs } from 'node:util';

/** A mistake on the command line, which `runProgram` reports without a stack trace. */
export class UsageError extends Error {}

const EXIT_USAGE = 64;

/**
 * Parses the command line according to `config`, runs `main`, and uses its result as the exit code.
 * With --help, it prints `help` instead.
 */
export async function runProgram<const C extends ParseArgsConfig>(
  scriptName: string,
  help: string,
  config: C,
  main: (parsed: ReturnType<typeof parseArgs<C>>) => Promise<number> | number,
): Promise<void> {
  // Exit explicitly on a signal, so that `exit` handlers can clean up. The codes are those that a
  // shell would report.
  process.once('SIGINT', () => process.exit(130));
  process.once('SIGTERM', () => process.exit(143));
  if (process.argv.includes('--help')) {
    process.stdout.write(`${help.trim()}\n`);
    return;
  }
  try {
    process.exitCode = await main(parseArgs(config));
  } catch (error) {
    const isUsage =
      error instanceof UsageError ||
      String((error as NodeJS.ErrnoException).code).startsWith('ERR_PARSE_ARGS');
    if (!isUsage) throw error;
    process.stderr.write(`${(error as Error).message}\ntry: npm run ${scriptName} -- --help\n`);
    process.exitCode = EXIT_USAGE;
  }
}

/** Parses `text` as a whole number from `min` to `max`, or throws a UsageError. */
export function integerFlag(flag: string, text: string, min: number, max: number): number {
  const value = Number(text);
  if (!/^\d+$/.test(text) || value < min || value > max) {
    throw new UsageError(`--${flag}=${text}: not a whole number from ${min} to ${max}`);
  }
  return value;
}

/**
 * Parses `text` as a comma-separated list of names from `known`, or throws a UsageError. Returns
 * all of `known` if the flag wasn't given.
 */
export function choicesFlag(
  flag: string,
  text: string | undefined,
  known: readonly string[],
): readonly string[] {
  const names = text?.split(',') ?? known;
  for (const name of names) {
    if (!known.includes(name)) {
      throw new UsageError(`--${flag}=${name}: not one of ${known.join(' ')}`);
    }
  }
  return names;
}
