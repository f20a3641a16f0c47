// What the budget must not cost a small cluster. The figures come from the simulator, so they can
// be compared with those of another commit.

import { median } from '../../test/simulator/membership/figures.ts';
import { range } from '../../test/simulator/scenes/simulation.ts';
import { bareCluster } from '../../test/simulator/tests/bare-cluster.ts';
import { say } from './say.ts';

const HOSTS = 5;
const SETTLED_MS = 10_000;
const LOSSY_MS = 600_000;

export function fiveHosts(): void {
  const crashes = range(1, 42).map(crash);
  say(
    '5 simulated: all suspect a crashed host, median',
    median(crashes.map(({ suspectMs }) => suspectMs)),
    'ms',
  );
  say(
    '5 simulated: it is declared failed, median',
    median(crashes.map(({ failedMs }) => failedMs)),
    'ms',
  );
  say('5 simulated: sent by each agent when calm', underLoss(0).perSecond, 'datagrams/s');
  for (const percent of [30, 60]) {
    say(
      `5 simulated: fences in ten minutes at ${percent} % loss`,
      underLoss(percent / 100).fences,
      '',
    );
  }
}

function crash(seed: number): { suspectMs: number; failedMs: number } {
  const { sim, world, eventsOfType } = bareCluster(seed, HOSTS, HOSTS);
  world.run(SETTLED_MS + sim.random.between(0, 1000));
  const crashedMs = world.nowMs;
  sim.host(seed % HOSTS).losePower();
  world.run(crashedMs + sim.verdictMs);
  const lastMs = (type: 'member-suspect' | 'member-failed'): number =>
    (eventsOfType(type, crashedMs).at(-1)?.atMs ?? Number.POSITIVE_INFINITY) - crashedMs;
  return { suspectMs: lastMs('member-suspect'), failedMs: lastMs('member-failed') };
}

function underLoss(probability: number): { fences: number; perSecond: number } {
  const { sim, world, eventsOfType } = bareCluster(1, HOSTS, HOSTS);
  world.run(SETTLED_MS);
  sim.beginFault({ kind: 'loss', from: range(0, HOSTS), to: range(0, HOSTS), probability });
  let sent = 0;
  world.links.onSent = () => (sent += 1);
  world.run(SETTLED_MS + LOSSY_MS);
  return { fences: eventsOfType('fenced').length, perSecond: sent / HOSTS / (LOSSY_MS / 1000) };
}
