// The commands, in the order of the help. Each is a file in commands/, which is loaded when it is needed.

import type { CommandModule } from './parse.ts';

export const COMMANDS = [
  'status',
  'members',
  'up',
  'services',
  'move',
  'stop',
  'start',
  'drain',
  'run',
  'events',
  'doctor',
  'agent',
  'undrain',
  'patience',
  'ui',
  'wait',
  'beat',
  'leave',
  'voters',
  'key',
  'recover',
  'install',
  'config',
  'completion',
  'help',
];

/** The first ones are what most people need. */
export const COMMON_COUNT = 11;

async function loadCommand(name: string): Promise<CommandModule> {
  return await import(`./commands/${name}.ts`);
}

export function loadCommands(names: readonly string[] = COMMANDS): Promise<CommandModule[]> {
  return Promise.all(names.map(loadCommand));
}
