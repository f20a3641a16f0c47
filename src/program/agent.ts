// `quorate agent`: runs this host's agent. We import the agent's code lazily, so that `--help`
// stays fast.

import type { Argv } from 'yargs';
import type { Args } from '../cli/parse.ts';
import { declareSettingOptions } from '../cli/settings/index.ts';
import { ALL_SETTINGS } from './agent/settings.ts';

export const command = 'agent';
export const describe = "Run this host's membership agent";
export const runsProgram = true;

export const builder = (yargs: Argv) =>
  declareSettingOptions(yargs, ALL_SETTINGS)
    .example('quorate agent --dev', 'Try it out')
    .example('quorate agent --dev -- npm test', 'Run tests against a throwaway agent')
    .example('quorate agent --join h1,h2,h3', 'Create or join a cluster')
    .example('quorate agent --max-voters 1', 'Run a cluster that can never grow past one voter')
    .epilogue('More about the settings: quorate help settings');

export async function handler(args: Args<typeof builder>): Promise<number> {
  const { runAgent } = await import('./agent/run-agent.ts');
  return await runAgent(args, args.io);
}
