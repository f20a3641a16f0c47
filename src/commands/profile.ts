// `quorate profile [PROFILE]`: shows or changes the cluster's timing profile.
//
// A *profile* is a named set of timings, such as the length of a lease (base/pure/timings.ts). With
// longer timings, work survives longer pauses, but failover is slower. A cluster can't go back to
// shorter timings (R1 in quorum/RULES.md), so we ask for confirmation.

import type { Argv } from 'yargs';
import {
  isLongerProfile,
  isProfileName,
  PROFILE_NAMES,
  PROFILES,
  type ProfileName,
  pauseLimitMs,
} from '../base/pure/timings.ts';
import { askToConfirm } from '../cli/confirm.ts';
import { EXIT } from '../cli/failure.ts';
import { withAgent } from '../cli/find-agent.ts';
import { escapeText } from '../cli/output.ts';
import type { Args } from '../cli/parse.ts';

export const command = 'profile [profile]';
export const describe = 'Let work ride out longer pauses';

export const builder = (yargs: Argv) =>
  yargs
    .positional('profile', {
      type: 'string',
      choices: PROFILE_NAMES,
      describe: 'A longer profile for the whole cluster. Failover takes longer too',
    })
    .option('yes', { type: 'boolean', alias: 'y', describe: "Don't ask for confirmation" })
    .example('quorate profile', 'Show the current one')
    .example('quorate profile wan', 'Survive snapshots of virtual machines');

export async function handler(args: Args<typeof builder>): Promise<number> {
  const { io } = args;
  const wanted = args.profile ?? null;
  const { profile: current, state } = await withAgent(args, io, (agent) => agent.status());

  if (wanted !== null) {
    // We only ask for confirmation if the profile can change. Otherwise we send the request without
    // asking, so that any refusal comes with the agent's explanation.
    const mayChange =
      state !== 'gossip-only' && isProfileName(current) && isLongerProfile(wanted, current);
    if (mayChange && args.yes !== true) {
      io.err.write(describeChange(current, wanted));
      const question = `Change the whole cluster to ${wanted}?`;
      await askToConfirm(io, question, `quorate profile ${wanted}`);
    }
    await withAgent(args, io, (agent) =>
      agent.requestJson('POST', '/v1/profile', { profile: wanted }),
    );
  }
  io.out.write(describeProfile(wanted ?? current));
  return EXIT.done;
}

/** Describes what the user gains and loses by changing the profile. */
function describeChange(from: ProfileName, to: ProfileName): string {
  // Only the `wan` profile slows the failure detector down (membership/timeout-scale.ts). A failed
  // host then becomes suspect later, so load balancers keep using it for longer.
  const balancerNote =
    to === 'wan' ? 'It also stays in load balancers about three times as long as with lan.\n' : '';
  return (
    `With ${to}, work survives a pause of under ${pauseLimitText(to)} instead of ${pauseLimitText(from)}.\n` +
    `But replacing a host that really fails takes ${failoverTimeText(to)} instead of ${failoverTimeText(from)}.\n` +
    balancerNote +
    `Nothing restarts. There is no way back to ${from}, except for a new cluster.\n`
  );
}

/** Describes a profile. If a newer agent reports one that we don't know, we only give its name. */
function describeProfile(profile: string): string {
  if (!isProfileName(profile)) return `The profile is ${escapeText(profile)}.\n`;
  return (
    `The profile is ${profile}. Work survives a pause of under ${pauseLimitText(profile)}.\n` +
    `A host that fails is replaced after ${failoverTimeText(profile)}, plus any failover delay.\n`
  );
}

function pauseLimitText(profile: ProfileName): string {
  return `${pauseLimitMs(PROFILES[profile]) / 1000} s`;
}

function failoverTimeText(profile: ProfileName): string {
  return `${PROFILES[profile].failMs / 1000} s`;
}
