// Extends `quorate locks` (commands/locks.ts) with `quorate locks forget`, for periodic jobs.

import type { Argv } from 'yargs';
import { EXIT } from '../cli/failure.ts';
import { withAgent } from '../cli/find-agent.ts';
import { defineCommand } from '../cli/parse.ts';
import { printNotice } from '../cli/progress.ts';

export { builder, command, describe, handler } from '../commands/locks.ts';

export const commands = [
  defineCommand({
    command: 'forget <names..>',
    describe: 'Forget when these periodic jobs last ran, and stop listing them',
    builder: (yargs: Argv) =>
      yargs
        .positional('names', {
          type: 'string',
          array: true,
          demandOption: true,
          describe: 'Their locks',
        })
        .option('failure', {
          type: 'boolean',
          describe: 'Only dismiss the failure of the last run, and keep watching the job',
        })
        .example('quorate locks forget old-backup', ''),
    handler: async (args) => {
      for (const name of args.names) {
        await withAgent(args, args.io, (agent) =>
          agent.requestJson('POST', '/v1/jobs/forget', {
            name,
            failureOnly: args.failure === true,
          }),
        );
        printNotice(
          args.io,
          args.failure
            ? `dismissed the last failure of ${name}`
            : `forgot the job ${name}; it can run again in this period, and is not watched until it does run`,
        );
      }
      return EXIT.done;
    },
  }),
];
