// `quorate up`: creates or joins a cluster with one command per host. It has three steps:
//
// 1. Install quorate, if necessary (install.ts).
// 2. Write the key and the settings, and start the agent (up/configure-host.ts).
// 3. Wait until the cluster works (up/join-progress.ts).
//
// A *seed* is the address or name of a host that the agent contacts to find its cluster. The `join`
// setting lists the seeds.
//
// Every step is idempotent, so it's always safe to run the command again. Tools such as Ansible can
// write the same files directly instead.

import type { Argv } from 'yargs';
import { shortSeed } from '../agent/index.ts';
import { EXIT, Failure } from '../cli/failure.ts';
import type { Args } from '../cli/parse.ts';
import { withProgress } from '../cli/progress.ts';
import { readConfigFile } from '../cli/settings/config-file.ts';
import { parseSeed } from '../settings/addresses.ts';
import { ROLES, SETTINGS_FILE } from '../settings/agent-options.ts';
import { parseEndpoint } from '../settings/endpoint.ts';
import { SETTINGS } from '../settings/table.ts';
import { installIfNeeded, requireRootAndSystemd } from './install.ts';
import { configureHost } from './up/configure-host.ts';
import { LEAVE_FIRST_HINT, readExistingState, refuseOtherCluster } from './up/existing-state.ts';
import { JoinProgress } from './up/join-progress.ts';
import { promptForKey } from './up/key-prompt.ts';
import { isOwnAddress } from './up/own-addresses.ts';

/** The progress line shows this as the timeout for starting the agent. We don't enforce it. */
const START_TIMEOUT_MS = 90_000;

export const command = 'up [host]';
export const describe = 'Set up this host to create or join a cluster';

export const builder = (yargs: Argv) =>
  yargs
    .positional('host', {
      type: 'string',
      describe: 'A host that is already in the cluster. Omit it on the first host',
    })
    .option('role', {
      type: 'string',
      placeholder: 'ROLE',
      choices: ROLES,
      describe: SETTINGS.role.describe,
    })
    .example('quorate up', 'On the first host')
    .example('quorate up 10.0.0.1 <<<KEY', 'On each of the others');

export async function handler(args: Args<typeof builder>): Promise<number> {
  const { io } = args;
  const seed = args.host === undefined ? null : parseHostArgument(args.host);
  requireRootAndSystemd(io, 'up');

  // Naming one of our own addresses means "be the first host, and use this address".
  const peer = seed !== null && isOwnAddress(seed) ? null : seed;
  const existing = readExistingState();
  const key = peer === null ? null : await promptForKey(io, peer, existing.keyring !== null);
  refuseOtherCluster(existing, key);
  // A host with the role `gossip` doesn't vote. If a member simply switched to that role, the
  // cluster might still count on its vote, so the member must leave first.
  if (args.role === 'gossip' && existing.clusterId !== null) {
    throw new Failure(
      EXIT.failure,
      'up: this host is in a cluster, and has to leave it before it can only gossip',
      LEAVE_FIRST_HINT,
    );
  }

  await withProgress(
    io,
    () => 'starting the agent',
    START_TIMEOUT_MS,
    async () => {
      installIfNeeded(io);
      await configureHost({ existing, key, seed, role: args.role ?? null });
    },
  );

  // A host that has left the cluster, or has a new disk, may still list the cluster's hosts as its
  // seeds. Its agent will join them, so don't announce this host as the first of a new cluster.
  const joinTarget =
    peer ?? (seed === null && existing.clusterId === null ? peerFromSettings() : null);
  return await new JoinProgress(args, joinTarget, existing).waitAndReport();
}

/** Validates the command's `host` argument, and returns it as a seed without the default port. */
function parseHostArgument(text: string): string {
  const parsed = parseSeed(text);
  if (parsed.kind === 'invalid') throw new Failure(EXIT.usage, `up: ${parsed.reason}`, parsed.hint);
  return shortSeed(parsed.value);
}

/** Returns the first seed in the settings file that is another host's address, or else null. */
function peerFromSettings(): string | null {
  const join = readConfigFile(SETTINGS_FILE).settings.get('join')?.value;
  const seeds = Array.isArray(join) ? join.map(String) : [];
  // Skip host names, since one of them may refer to this host.
  return (
    seeds.find((seed) => parseEndpoint(seed).kind === 'address' && !isOwnAddress(seed)) ?? null
  );
}
