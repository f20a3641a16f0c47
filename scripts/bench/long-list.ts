// What a large fleet's events cost a real voter. Light peers spread no doubts, so the voters have
// to notice a failure by themselves, which takes them a little longer than in a real fleet.

import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { AgentProcess } from '../../test/support/agents/fleet.ts';
import { until } from '../../test/support/until.ts';
import type { Build } from './builds.ts';
import { Comparison } from './comparison.ts';
import { LightFleet } from './light-fleet.ts';
import { cpuMs, memoryMb } from './usage.ts';

const TURN_TIMER = join(import.meta.dirname, '..', '..', 'scripts', 'bench', 'longest-turn.cjs');
/** Long enough for a check for problems, which runs every eight seconds. */
const AFTERMATH_MS = 9000;

export async function longList(builds: readonly Build[], peerCount: number): Promise<void> {
  const table = new Comparison();
  for (const build of builds) {
    const fleet = await LightFleet.start(build, peerCount, ['--require', TURN_TIMER]);
    try {
      await playScenes(fleet, (label, sample) => table.add(label, build, sample));
    } finally {
      await fleet.close();
    }
  }
  table.print(`a voter among ${peerCount} light peers`);
}

async function playScenes(
  fleet: LightFleet,
  record: (label: string, sample: number) => void,
): Promise<void> {
  const { voter, peers, peerCount } = fleet;
  const play = async (scene: string, act: () => Promise<void>): Promise<void> => {
    const beganAtMs = performance.now();
    const cpuBeforeMs = cpuMs([voter.pid]);
    await act();
    record(`${scene}: until the lists are right, s`, (performance.now() - beganAtMs) / 1000);
    record(`${scene}: CPU, s`, (cpuMs([voter.pid]) - cpuBeforeMs) / 1000);
    await sleep(AFTERMATH_MS);
    record(`${scene}: longest turn, ms of CPU`, await takeLongestTurnMs(voter));
  };
  const silenceOneIn = (step: number): Promise<void> => {
    peers.silence((index) => index % step === step - 1);
    return fleet.untilAlive(peerCount - Math.floor(peerCount / step));
  };
  const revive = (): Promise<void> => {
    peers.revive();
    return fleet.untilAlive(peerCount);
  };

  await takeLongestTurnMs(voter);
  await play('joining', () => fleet.meet());
  await sleep(2 * AFTERMATH_MS);
  record('idle: longest turn, ms of CPU', await takeLongestTurnMs(voter));
  record('idle: resident memory, MB', memoryMb([voter.pid], 'VmRSS'));

  await play('a fifth die', () => silenceOneIn(5));
  await play('a fifth return', revive);
  await play('half are cut off', () => silenceOneIn(2));
  await play('half return', revive);
  await play('all change a tag', () => fleet.changeTags(peerCount));
  await play('a fifth join', () => fleet.join(Math.floor(peerCount / 5)));
  record('peak of resident memory, MB', memoryMb([voter.pid], 'VmHWM'));
  record('leases that voters lost', fleet.fenceCount);
}

/** Since the last call (longest-turn.cjs). */
async function takeLongestTurnMs(agent: AgentProcess): Promise<number> {
  const offset = agent.stderr.length;
  const find = (): string | undefined =>
    /longest turn: (.*)\n/.exec(agent.stderr.slice(offset))?.[1];
  agent.sendSignal('SIGURG');
  await until(() => find() !== undefined, 'the agent reports its longest turn');
  return Number(find());
}
