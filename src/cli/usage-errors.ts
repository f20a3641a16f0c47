// Rewrites the errors of yargs so that they say what to type instead.

import { nearest } from '../base/nearest.ts';
import { parseChoice } from '../base/parse-result.ts';
import { EXIT, Failure } from './failure.ts';

/** What the selected command accepts. */
export interface Syntax {
  /** For example `quorate key use`, or just `quorate` if no command was recognized. */
  readonly command: string;
  readonly usage: string;
  readonly subcommands: readonly string[];
  /** The long options that the help lists, without their hyphens. */
  readonly options: readonly string[];
  /** The valid values of each option or argument that has a fixed set. */
  readonly choices: Readonly<Record<string, readonly string[]>>;
  readonly requiresProgram: boolean;
}

/** What people type because other tools have it, and what to type here. */
const INSTEAD = new Map([
  ['leader', 'to see who the leader is: quorate status leader'],
  ['join', 'to join a cluster: quorate up HOST. Without systemd: quorate agent --join HOST'],
  ['list', 'to list the hosts: quorate members'],
  ['nodes', 'to list the hosts: quorate members'],
  ['lock', 'to hold a lock: quorate run --lock NAME -- COMMAND. To list them: quorate locks'],
  ['logs', 'to see what has happened: quorate events'],
  ['monitor', 'to see what has happened: quorate events'],
  ['info', 'for an overview: quorate status'],
  ['ping', 'to test the connections to the other hosts: quorate doctor'],
  ['force-leave', 'to remove a host that has failed, see: quorate leave --help'],
  ['--seed', 'seeds are given with --join'],
  ['--seeds', 'seeds are given with --join'],
]);

/** People accept a correction without thinking, so we never offer one that does harm. */
const DESTRUCTIVE = ['leave', 'stop', 'drain', 'remove', 'recover', 'drop', 'rotate', 'forget'];

/** Yargs has no error codes, so we have to recognize its messages. Its locale is fixed. */
const YARGS_ERRORS = {
  unknownWords: /^Unknown arguments?: (.*)/s,
  invalidChoice: /^ {2}Argument: (.*), Given: "(.*?)"/m,
  missingArgument: /^Not enough/,
};

export function explainUsageError(
  message: string,
  argv: readonly string[],
  syntax: Syntax,
): Failure {
  if (syntax.requiresProgram && !argv.includes('--')) {
    return usageError('the command to run comes after two hyphens', usageHint(syntax));
  }

  const [, words] = YARGS_ERRORS.unknownWords.exec(message) ?? [];
  if (words !== undefined) return unknownWordError(words.split(', '), argv, syntax);

  const [, name, given = ''] = YARGS_ERRORS.invalidChoice.exec(message) ?? [];
  if (name !== undefined) return invalidChoiceError(name, given, syntax);

  const isMissing = YARGS_ERRORS.missingArgument.test(message);
  return usageError(isMissing ? 'an argument is missing' : message, usageHint(syntax));
}

function unknownWordError(
  words: readonly string[],
  argv: readonly string[],
  syntax: Syntax,
): Failure {
  const { command, subcommands, options } = syntax;
  // Yargs lists unknown options first. But after a mistyped command every option is unknown, and
  // the command is what we should complain about.
  const nextWord = argv[command.split(' ').length - 1] ?? '';
  const unknown = subcommands.length > 0 && words.includes(nextWord) ? nextWord : words[0]!;

  const flags = argv.filter((word) => word.startsWith('-')).map((word) => word.split('=')[0]!);
  const flag = flags.find((word) => optionName(word) === unknown);
  if (flag !== undefined) return usageError(`there is no option ${flag}`, optionHint(flag, syntax));

  // Yargs reads `-json` as four options of one letter each.
  const long = options.find((option) => flags.includes(`-${option}`));
  if (long !== undefined)
    return usageError(`there is no option -${long}`, `did you mean --${long}?`);

  return subcommands.length > 0
    ? usageError(`there is no command '${unknown}'`, commandHint(unknown, syntax))
    : usageError(`'${unknown}' is not expected here`, usageHint(syntax));
}

function invalidChoiceError(
  name: string,
  given: string,
  { command, options, choices }: Syntax,
): Failure {
  const label = options.includes(name) ? `--${name}` : name;
  const result = parseChoice(given, choices[name] ?? []);
  return given !== '' && result.kind === 'invalid'
    ? usageError(`${label} ${result.reason}`, result.hint)
    : usageError(`${label} needs a value`, `for the options: ${command} --help`);
}

function optionHint(flag: string, { command, options }: Syntax): string {
  const instead = INSTEAD.get(flag);
  if (command === 'quorate agent' && instead !== undefined) return instead;
  const suggestion = nearest(optionName(flag), options);
  return suggestion === null
    ? `for the options: ${command} --help`
    : `did you mean --${suggestion}?`;
}

function commandHint(word: string, syntax: Syntax): string {
  const { command, subcommands, options } = syntax;
  if (command === 'quorate') {
    const instead = INSTEAD.get(word);
    if (instead !== undefined) return instead;
    if (options.includes(word)) return `did you mean: quorate --${word}`;
  }
  const harmless = subcommands.filter((name) => !DESTRUCTIVE.includes(name));
  const suggestion = nearest(word, harmless);
  return suggestion === null ? usageHint(syntax) : `did you mean: ${command} ${suggestion}`;
}

function usageHint({ command, usage, subcommands }: Syntax): string {
  if (command === 'quorate') return 'list the commands: quorate help';
  if (subcommands.length === 0) return `usage: ${usage}`;
  return `choose one of ${subcommands.join(', ')}. For details: ${command} --help`;
}

function optionName(flag: string): string {
  return flag.replace(/^-+/, '');
}

function usageError(message: string, hint: string): Failure {
  return new Failure(EXIT.usage, message, hint);
}
