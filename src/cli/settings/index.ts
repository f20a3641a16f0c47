// Turns the command line, the environment and the settings file into an agent's options.

import type { Argv } from 'yargs';
import type { AgentOptions } from '../../settings/agent-options.ts';
import { chooseStateDir } from '../../settings/agent-options.ts';
import { readOptions, type Source } from '../../settings/index.ts';
import type { SettingsTable } from '../../settings/table.ts';
import { optionSpecsOf } from '../../settings/table.ts';
import { EXIT, Failure } from '../failure.ts';
import { type Environment, gatherSettings, type SettingArgs } from './gather-settings.ts';

export { environmentWarnings, type SettingArgs } from './gather-settings.ts';

/** Declares every setting as a command-line option. */
export function declareSettingOptions(yargs: Argv, table: SettingsTable) {
  for (const { name, placeholder, kind, describe, choices, isHidden = false } of optionSpecsOf(
    table,
  )) {
    const text = choices === undefined ? describe : `${describe}. One of: ${choices.join(', ')}`;
    yargs.option(name, {
      type: kind === 'flag' ? 'boolean' : 'string',
      array: kind === 'list',
      placeholder,
      choices,
      describe: text,
      hidden: isHidden,
    });
  }
  return yargs.option('config', {
    type: 'string',
    placeholder: 'FILE',
    describe: 'Settings file (TOML)',
  });
}

/**
 * Reads and validates the agent's settings. Throws a Failure or an OperationalError if one is
 * invalid. The exit code is normally 64 for a bad flag, and 78 for a bad environment variable or
 * settings file.
 */
export function readAgentOptions(
  args: SettingArgs,
  env: Environment,
  table: SettingsTable,
): AgentOptions {
  const { settings, configFile } = gatherSettings(args, env, optionSpecsOf(table));
  const sources = new Map(
    Object.entries(table).map(([option, { name }]) => [option, settings.get(name) ?? []]),
  ) as Map<keyof SettingsTable | 'dev', readonly Source[]>;
  const devSources = settings.get('dev')?.filter(({ given }) => given === true) ?? [];
  sources.set('dev', devSources);

  const joinSource = settings.get('join')?.[0];
  // With an empty `join` list, perhaps from a template, the agent would wait for peers forever.
  if (Array.isArray(joinSource?.given) && joinSource.given.length === 0) {
    throw new Failure(
      EXIT.config,
      `${joinSource.label}: has no host name`,
      'for example: 10.0.0.1',
    );
  }

  const options = readOptions(table, devSources.length > 0, sources, configFile);
  return options.stateDir === null && options.role !== 'gossip'
    ? { ...options, settingsForDisplay: withStateDir(options, env) }
    : options;
}

/**
 * Returns the settings that `quorate config show` prints, with the default state directory added. A
 * temporary state directory is left out.
 */
function withStateDir(
  { isDev, settingsForDisplay }: AgentOptions,
  env: Environment,
): AgentOptions['settingsForDisplay'] {
  const choice = chooseStateDir(null, isDev, env, process.getuid?.() === 0);
  return choice.kind === 'temporary'
    ? settingsForDisplay
    : { ...settingsForDisplay, 'state-dir': { value: choice.path, from: 'default' } };
}
