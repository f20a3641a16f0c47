// `quorate wait`: blocks a script until the cluster meets a condition. It also waits for an agent that does not answer yet. It only gives
// up early if this user may not open the socket, because waiting does not help then.

import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Argv } from 'yargs';
import type { MemberJson } from '../../contract.ts';
import { EXIT, Failure } from '../failure.ts';
import { type AgentClient, withAgent } from '../find-agent.ts';
import { durationOf } from '../option-values.ts';
import type { Args } from '../parse.ts';
import { waiting } from '../progress.ts';

type Condition =
  | { readonly kind: 'quorate' }
  | { readonly kind: 'leader' }
  | { readonly kind: 'can-lose'; readonly count: number }
  | { readonly kind: 'member'; readonly name: string }
  | { readonly kind: 'members'; readonly count: number };

const ASK_EVERY_MS = 100;
const ANSWER_TIMEOUT_MS = 5000;
const ANSWER_LEAST_MS = 1000;
const TIMEOUT_DEFAULT_MS = 60_000;

export const command = 'wait <condition>';
export const describe = 'Wait until the cluster meets a condition';

export const builder = (yargs: Argv) =>
  yargs
    .positional('condition', { type: 'string', demandOption: true, describe: 'quorate, leader, can-lose=N, member=NAME or members=N' })
    .option('timeout', { type: 'string', describe: 'Give up with 124 after this time, such as 500ms or 2m (default: 60s)' })
    .example('quorate wait members=3 --timeout 30s', '')
    .example('quorate wait can-lose=1', '');

export async function handler(line: Args<typeof builder>): Promise<number> {
  const { io } = line;
  const condition = conditionOf(line.condition);
  const mostMs = durationOf(line, 'timeout', 's') ?? TIMEOUT_DEFAULT_MS;
  const endsAtMs = performance.now() + mostMs;
  let [lastSeen, hint] = ['no answer yet', ''];
  const until = async (): Promise<number> => {
    for (;;) {
      try {
        // An agent that accepts the connection and then hangs must not block much longer than the timeout, but a healthy agent needs time
        // to answer.
        const answerMs = Math.min(ANSWER_TIMEOUT_MS, Math.max(ANSWER_LEAST_MS, Math.ceil(endsAtMs - performance.now())));
        const seen = await withAgent(line, io, (agent) => ask(agent, condition), { timeoutMs: answerMs });
        if (seen === 'met') return EXIT.done;
        [lastSeen, hint] = [seen, 'for details: quorate status'];
      } catch (error) {
        if (!(error instanceof Failure) || error.exitCode !== EXIT.unreachable) throw error;
        [lastSeen, hint] = [error.message, error.hint];
      }
      if (performance.now() + ASK_EVERY_MS >= endsAtMs) {
        throw new Failure(EXIT.timedOut, `timed out after ${line.timeout ?? '60s'} waiting for '${line.condition}': ${lastSeen}`, hint);
      }
      await sleep(ASK_EVERY_MS);
    }
  };
  return await waiting(io, () => `waiting for ${line.condition}: ${lastSeen.split('\n')[0]}`, mostMs, until);
}

function conditionOf(text: string): Condition {
  if (text === 'quorate' || text === 'leader') return { kind: text };
  const member = /^member=(.+)$/.exec(text);
  if (member?.[1] !== undefined) return { kind: 'member', name: member[1] };
  const members = /^members=(\d{1,6})$/.exec(text);
  if (members !== null) return { kind: 'members', count: Number(members[1]) };
  const canLose = /^can-lose=(\d{1,6})$/.exec(text);
  if (canLose !== null) return { kind: 'can-lose', count: Number(canLose[1]) };
  throw new Failure(EXIT.usage, `wait: '${text}' is not a valid condition`, 'one of: quorate, leader, can-lose=N, member=NAME, members=N');
}

/** Returns `met`, or a description of the current state. */
async function ask(agent: AgentClient, condition: Condition): Promise<string> {
  switch (condition.kind) {
    case 'quorate': {
      const { standing, quorum } = await agent.status();
      if (standing === 'quorate') return 'met';
      return quorum === null
        ? `standing is ${standing}`
        : `standing is ${standing}: ${quorum.acking} of ${quorum.voters} voters acknowledge it, and a majority is ${quorum.needed}`;
    }
    case 'can-lose': {
      const { standing, quorum } = await agent.status();
      if (standing !== 'quorate') return `standing is ${standing}`;
      const canLose = quorum?.canLose ?? 0;
      return canLose >= condition.count ? 'met' : canLose === 0 ? 'no voter can be lost' : `at most ${canLose} can be lost`;
    }
    case 'leader':
      return (await agent.leader()) === null ? 'there is no leader' : 'met';
    case 'member': {
      const { members } = await agent.members();
      const member = members.find(({ name }) => name === condition.name);
      if (member === undefined) return 'there is no member with this name';
      if (hasJoined(member)) return 'met';
      return member.state === 'alive' ? 'it waits for the majority' : `it is ${member.state}`;
    }
    case 'members': {
      const count = (await agent.members()).members.filter(hasJoined).length;
      return count >= condition.count ? 'met' : `${count} ${count === 1 ? 'has' : 'have'} joined`;
    }
  }
}

/** Without a session, it is only heard, and a script would begin too early. */
function hasJoined({ state, sessionNumber }: MemberJson): boolean {
  return state === 'alive' && sessionNumber > 0;
}
