// Rewrites the errors of yargs so that they say what to type instead.

import { nearest } from '../base/nearest.ts';
import { readChoice } from '../base/read.ts';
import { EXIT, Failure } from './failure.ts';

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

/**
 * Turns an error message from yargs into a Failure that says what to type instead. `help` is the
 * command's help text, which we mine for its usage line, options and subcommands.
 */
export function explainUsageError(message: string, argv: readonly string[], help: string): Failure {
  const usageError = (text: string, hint: string): Failure => new Failure(EXIT.usage, text, hint);
  const usage = /^.*?(?=\n\n|$)/s.exec(help)?.[0].replace(/\s+/g, ' ') ?? '';
  const command = /^quorate( [a-z]+)*/.exec(usage)?.[0] ?? '';
  const [withoutExamples = ''] = help.split('\nExamples:');
  const actions = wordsIn(withoutExamples, COMMAND_IN_HELP);
  const hintForAction = `choose one of ${actions.join(', ')}. For details: ${command} --help`;
  if (usage.includes(' -- ') && !argv.includes('--')) {
    return usageError('the command to run comes after two hyphens', `usage: ${usage}`);
  }

  const [, list] = /^Unknown arguments?: (.*)/s.exec(message) ?? [];
  // Yargs lists unknown options first. But after a mistyped command every option is unknown, and
  // the command is what we should complain about.
  const words = list?.split(', ') ?? [];
  const mistyped = argv[command.split(' ').length - 1];
  const unknown = actions.length > 0 && words.includes(mistyped ?? '') ? mistyped : words[0];
  if (unknown !== undefined) {
    const flag = argv
      .find((word) => word.startsWith('-') && word.replace(/^-+|=.*/gs, '') === unknown)
      ?.replace(/=.*/s, '');
    if (flag !== undefined) {
      const instead = command === 'quorate agent' ? INSTEAD.get(flag) : undefined;
      if (instead !== undefined) return usageError(`there is no option ${flag}`, instead);
      const suggestion = nearest(unknown, wordsIn(help, /--([a-z-]+)/g));
      return usageError(
        `there is no option ${flag}`,
        suggestion === null
          ? `for the options: ${command} --help`
          : `did you mean --${suggestion}?`,
      );
    }

    // Yargs reads `-json` as four options of one letter each.
    const long = argv.find((word) => /^-[a-z]{2}/.test(word) && help.includes(`-${word} `));
    if (long !== undefined)
      return usageError(`there is no option ${long}`, `did you mean -${long}?`);

    const instead = command === 'quorate' ? INSTEAD.get(unknown) : undefined;
    if (instead !== undefined) return usageError(`there is no command '${unknown}'`, instead);
    const suggestion = nearest(
      unknown,
      actions.filter((action) => !DESTRUCTIVE.includes(action)),
    );
    if (suggestion !== null) {
      return usageError(
        `there is no command '${unknown}'`,
        `did you mean: ${command} ${suggestion}`,
      );
    }
    if (command === 'quorate' && help.includes(`--${unknown} `)) {
      return usageError(`there is no command '${unknown}'`, `did you mean: quorate --${unknown}`);
    }
    if (command === 'quorate') {
      return usageError(`there is no command '${unknown}'`, 'list the commands: quorate help');
    }
    if (actions.length > 0) return usageError(`there is no command '${unknown}'`, hintForAction);
    return usageError(`'${unknown}' is not expected here`, `usage: ${usage}`);
  }

  const [, name, given = '', choices = ''] =
    /^ {2}Argument: (.*), Given: "(.*?)".*, Choices: (.*)$/m.exec(message) ?? [];
  if (name !== undefined) {
    const result = readChoice(given, wordsIn(choices, /"(.*?)"/g));
    if (given !== '' && result.kind === 'wrong') {
      return usageError(
        `${help.includes(`--${name}`) ? `--${name}` : name} ${result.reason}`,
        result.hint,
      );
    }
    return usageError(`--${name} needs a value`, `for the options: ${command} --help`);
  }

  if (message.startsWith('Not enough')) {
    return usageError('an argument is missing', `usage: ${usage}`);
  }
  if (command === 'quorate') return usageError(message, 'list the commands: quorate help');
  return usageError(message, actions.length === 0 ? `usage: ${usage}` : hintForAction);
}

/** Matches the last word of each command that a help text lists. */
const COMMAND_IN_HELP = /^ {2}quorate (?:[a-z]+ )*?([a-z]+)(?= {2}| [<[]|$)/gm;

function wordsIn(text: string, pattern: RegExp): string[] {
  return [...text.matchAll(pattern)].map(([, word = '']) => word);
}
