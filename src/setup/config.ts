// `quorate config`, which has two subcommands:
//
// - `check` validates the flags, the environment and the settings file, and checks that the agent's
//   user can read the files that the agent needs.
// - `show` lists the settings that an agent would start with, and where each one comes from. With
//   `--running`, it lists those of the running agent instead.

import { accessSync, constants, existsSync } from 'node:fs';
import type { Argv } from 'yargs';
import type { ConfigJson } from '../api-types.ts';
import { EXIT } from '../cli/failure.ts';
import { withAgent } from '../cli/find-agent.ts';
import { formatTable } from '../cli/layout.ts';
import { escapeText, type Io, jsonLine } from '../cli/output.ts';
import { type CommandLine, defineCommand } from '../cli/parse.ts';
import {
  declareSettingOptions,
  environmentWarnings,
  readAgentOptions,
  type SettingArgs,
} from '../cli/settings/index.ts';
import { checkAgentFiles } from '../monitor/commands/agent-files.ts';
import { SETTINGS_WITH_HOOKS } from '../monitor/hooks/hook-settings.ts';
import { readServiceFile, serviceFilePath, serviceNames } from '../services/service-file.ts';
import { SETTINGS_FILE } from '../settings/agent-options.ts';

export const command = 'config';
export const describe = 'Check or show the settings';

export const commands = [
  defineCommand({
    command: 'check',
    describe: 'Validate the settings for `quorate agent`',
    builder: (yargs: Argv) => declareSettingOptions(yargs, SETTINGS_WITH_HOOKS),
    handler: (args) => checkSettings(args, args.io),
  }),
  defineCommand({
    command: 'show',
    describe: 'Show the settings that an agent would start with',
    builder: (yargs: Argv) =>
      declareSettingOptions(yargs, SETTINGS_WITH_HOOKS)
        .option('running', { type: 'boolean', describe: 'Show the settings of the running agent' })
        .option('json', { type: 'boolean', describe: 'Print JSON' }),
    handler: async (args) => {
      const { io } = args;
      const settings = args.running
        ? await runningSettings(args, io)
        : optionsAtNextStart(args, io, 'dev' in args && args.dev === true ? '' : SETTINGS_FILE)
            .settingsForDisplay;
      if (args.json) {
        io.out.write(jsonLine({ settings }));
        return EXIT.done;
      }

      // The value is the last column, because a hook's command can be longer than a line.
      const rows = Object.entries(settings).map(([name, { value, from }]) => [
        { text: name },
        { text: from },
        { text: valueText(value) },
      ]);
      io.out.write(formatTable(io, ['SETTING', 'FROM', 'VALUE'], rows));
      return EXIT.done;
    },
  }),
];

export const builder = (yargs: Argv) =>
  yargs
    .demandCommand(1, 'the action is missing')
    .example('quorate config check --config /etc/quorate/quorate.toml', '');

/** This handler is never called, because `builder` demands a subcommand. */
export const handler = async (): Promise<number> => EXIT.usage;

/**
 * Returns the options that the agent would have after its next restart. If the user names no
 * settings file, we read `defaultFile`, provided that it exists.
 */
function optionsAtNextStart(args: SettingArgs, io: Io, defaultFile: string) {
  const QUORATE_CONFIG = io.env.QUORATE_CONFIG || (existsSync(defaultFile) ? defaultFile : '');
  return readAgentOptions(args, { ...io.env, QUORATE_CONFIG }, SETTINGS_WITH_HOOKS);
}

/** Implements `quorate config check`. Throws if a setting or a file that we check is invalid. */
export async function checkSettings(
  args: SettingArgs,
  io: Io,
  defaultFile = SETTINGS_FILE,
  serviceFiles = serviceNames().map(serviceFilePath),
): Promise<number> {
  const { configFile } = optionsAtNextStart(args, io, defaultFile);
  // With the host's default settings file, check the service files too. A broken service file is
  // easy to miss, because the service keeps its last good definition until the next restart.
  if (configFile === defaultFile) {
    for (const file of serviceFiles.filter(isReadable)) readServiceFile(file);
  }
  if (configFile !== null) await checkAgentFiles(io, configFile);
  for (const warning of environmentWarnings(io.env, SETTINGS_WITH_HOOKS)) {
    io.err.write(`${escapeText(warning)}\n`);
  }
  io.err.write(
    configFile === null
      ? 'the settings are valid; no file was checked, because --config and QUORATE_CONFIG are not set\n'
      : `the settings are valid, including ${configFile}\n`,
  );
  return EXIT.done;
}

/** Returns whether this user may read the file. A service file may be private to root. */
function isReadable(file: string): boolean {
  try {
    accessSync(file, constants.R_OK);
    return true;
  } catch {
    return false;
  }
}

async function runningSettings(args: CommandLine, io: Io): Promise<ConfigJson['settings']> {
  const { settings } = await withAgent(args, io, (agent) => agent.requestJson('GET', '/v1/config'));
  return settings;
}

function valueText(value: unknown): string {
  if (value === null || value === undefined) return '';
  if (Array.isArray(value)) return value.map(String).join(',');
  return typeof value === 'object' ? JSON.stringify(value) : String(value);
}
