// Lists all commands, and loads the module of each one on demand.

import type { CommandModule } from '../cli/parse.ts';

/** Maps a command's name to the function that imports its module. */
type Loaders = Readonly<Record<string, () => Promise<CommandModule>>>;

/** The commands, grouped and ordered as in `quorate --help`. */
export const COMMAND_GROUPS: Readonly<Record<string, Loaders>> = {
  'Membership: who is up?': {
    agent: () => import('./agent.ts'),
    members: () => import('../commands/members.ts'),
    tag: () => import('../commands/tag.ts'),
    wait: () => import('../commands/wait.ts'),
    key: () => import('../commands/key.ts'),
    leave: () => import('../monitor/commands/leave.ts'),
  },
  'Quorum and locks: may I act?': {
    run: () => import('../run/run-command.ts'),
    locks: () => import('../jobs/locks-command.ts'),
    voters: () => import('../commands/voters.ts'),
    'failover-delay': () => import('../commands/failover-delay.ts'),
    profile: () => import('../commands/profile.ts'),
  },
  'Services: run it on one host': {
    up: () => import('../setup/up.ts'),
    services: () => import('../services/commands/services.ts'),
    move: () => import('../services/commands/move.ts'),
    stop: () => import('../services/commands/stop.ts'),
    start: () => import('../services/commands/start.ts'),
    drain: () => import('../services/commands/drain.ts'),
  },
  Monitoring: {
    status: () => import('../monitor/commands/status.ts'),
    events: () => import('../commands/events.ts'),
    ui: () => import('../monitor/commands/ui.ts'),
    doctor: () => import('../monitor/commands/doctor.ts'),
  },
  'Setup and help': {
    install: () => import('../setup/install.ts'),
    config: () => import('../setup/config.ts'),
    completion: () => import('./completion.ts'),
    help: async () => (await import('./help.ts')).helpCommand(COMMANDS, loadCommands),
  },
};

const LOADERS: Loaders = Object.assign({}, ...Object.values(COMMAND_GROUPS));

export const COMMANDS: readonly string[] = Object.keys(LOADERS);

/** Imports the modules of the named commands, and returns them in the same order. */
export function loadCommands(names: readonly string[] = COMMANDS): Promise<CommandModule[]> {
  return Promise.all(names.map((name) => LOADERS[name]!()));
}
