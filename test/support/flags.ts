// Parses the command lines of programs that `npm run` starts. A wrong option ends the program with exit code 64 and the usage.

import { type ParseArgsConfig, parseArgs } from 'node:util';

export class UsageError extends Error {}

const USAGE = 64;

/** Ends the process with the exit code that `main` returns. */
export async function program<const C extends ParseArgsConfig>(
  npm: string,
  help: string,
  config: C,
  main: (given: ReturnType<typeof parseArgs<C>>) => Promise<number> | number,
): Promise<void> {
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
    process.stderr.write(`${(error as Error).message}\ntry: npm run ${npm} -- --help\n`);
    process.exitCode = USAGE;
  }
}

export function whole(flag: string, given: string, min: number, max: number): number {
  const value = Number(given);
  if (!/^\d+$/.test(given) || value < min || value > max)
    throw new UsageError(`--${flag}=${given}: not a whole number from ${min} to ${max}`);
  return value;
}

/** Splits the value at commas. Without a value, returns all of `known`. */
export function chosen(
  flag: string,
  given: string | undefined,
  known: readonly string[],
): readonly string[] {
  const names = given?.split(',') ?? known;
  for (const name of names)
    if (!known.includes(name))
      throw new UsageError(`--${flag}=${name}: not one of ${known.join(' ')}`);
  return names;
}
