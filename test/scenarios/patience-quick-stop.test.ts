// R2, R13: an agent is stopped in the usual way while the voters open its session. Nobody says that this session is over.

import { expect, test } from 'vitest';
import { timeUntil } from '../support/holders.ts';
import { SimulatedCluster } from '../support/simulated-cluster.ts';
import { quorate } from '../support/watch.ts';

/** Restarts n3 twice. Returns the seconds until it has a lease again. `diskMs`: of the others. */
function restartTwice(ms: number, diskMs: number, afterMs: number): number {
  const cluster = new SimulatedCluster();
  const all = cluster.addAgents(3, () => ({ diskMs: 2 }));
  cluster.pass(8000);
  all[0]!.command({ kind: 'patience', ms, forMs: null });
  cluster.pass(1000);
  for (const one of all.slice(0, 2)) one.diskMs = diskMs;
  let n3 = all[2]!;
  for (const runMs of [afterMs, 0]) {
    n3.command({ kind: 'stop' });
    cluster.pass(4000);
    expect(n3.exit?.reason).toBe('stopped');
    n3 = cluster.restart(n3, { diskMs: 2 });
    cluster.pass(runMs);
  }
  return Math.round(timeUntil(cluster, () => quorate(n3), 140_000) / 1000);
}

test.each([
  [0, 1000],
  [120_000, 50],
  [120_000, 1000],
])(
  'with %i ms and disks of %i ms, a clean stop just after the start does not cost the patience',
  (ms, diskMs) => {
    const moments = Array.from({ length: 16 }, (_, i) => 5 + (diskMs / 8) * i);
    const slow = moments.map((afterMs) => [afterMs, restartTwice(ms, diskMs, afterMs)] as const).filter(([, s]) => s > 15);
    expect(slow.map(([afterMs, s]) => `${afterMs} ms: ${s} s`).join(', ')).toBe('');
  },
  60_000,
);
