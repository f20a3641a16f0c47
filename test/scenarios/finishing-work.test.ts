// A host is cut off while its work is being given time to finish (R4, R8). The checkers see to it
// that the next holder doesn't start beside it.

import { expect, test } from 'vitest';
import { Simulation } from '../simulator/scenes/index.ts';
import { World } from '../simulator/world/world.ts';

const WAIT_FROM_MS = 9000;

test.each([
  ['a job is being drained', 0],
  ['a job is being drained', 4000],
  ["a command's leftovers run", 0],
  ["a command's leftovers run", 4000],
])('another host takes over if the holder is cut off while %s, after %i ms', (wait, afterMs) => {
  const world = new World({ seed: 1, profile: 'lan' });
  const sim = new Simulation(world, 3, 25_000);
  const cutMs = WAIT_FROM_MS + 200 + afterMs;
  const isJob = wait.startsWith('a job');
  world.isWorstCase = true;
  sim.startExistingCluster(3);
  for (const { clock } of world.hosts) clock.jumpWallClock(1e12 - clock.wallNowMs());
  const holder = sim
    .host(0)
    .requestLock({ lock: 'backup', graceMs: 3_600_000, ...(isJob && { everyS: 3600 }) });
  world.run(WAIT_FROM_MS);

  const next = sim.host(1).requestLock({ lock: 'backup' });
  const drain = { namespace: 'drained', name: 'n1', value: '', by: 'anna' } as const;
  if (isJob) sim.host(0).command({ kind: 'entry', entry: drain });
  else holder.leaveProcessBehind();
  sim.isolate(cutMs, sim.untilMs, 0);
  world.run(cutMs);
  expect(holder.child).not.toBeNull();

  world.run(sim.untilMs - 1);
  expect(world.violation).toBeNull();
  expect(holder.child).toBeNull();
  expect(next.child?.heldLock?.lock).toBe('backup');
});
