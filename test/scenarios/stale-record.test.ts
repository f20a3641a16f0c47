// Commands on a host whose record is old, because its disk hangs or it was cut off a moment ago (R9).

import { expect, test } from 'vitest';
import type { SimulatedAgent } from '../support/simulated-cluster.ts';
import { atRest } from '../support/watch.ts';

// The answer was `done`, because the old record said that the lock is stopped. The service ran.
test.each(['its disk hangs', 'it was cut off'])('stopping a lock that was started a moment ago does not report success while %s', (why) => {
  const { cluster, all } = atRest(3);
  const [a, b, c] = all as [SimulatedAgent, SimulatedAgent, SimulatedAgent];
  const change = (on: SimulatedAgent, value: string | null) =>
    on.command({ kind: 'note', note: { kind: 'stopped', name: 'web', value, by: 'anna on n1' } });
  change(a, '');
  cluster.pass(2000);
  if (why === 'its disk hangs') b.isDiskHeld = true;
  else cluster.cut([b], [a, c]);
  change(a, null);
  cluster.pass(1500);
  const stop = change(b, '');
  cluster.pass(1000);
  b.releaseDisk();
  cluster.heal();
  cluster.pass(10_000);
  const isStopped = a.node.notes('stopped').length > 0;
  expect(stop.result).toMatchObject(isStopped ? { kind: 'done' } : { kind: 'refused' });
});

test('stopping a lock that is stopped keeps the name of the first operator', () => {
  const { cluster, all } = atRest(3);
  const stop = (by: string) => all[0]!.command({ kind: 'note', note: { kind: 'stopped', name: 'web', value: '', by } });
  stop('anna on n1');
  cluster.pass(2000);
  const again = stop('ben on n2');
  cluster.pass(2000);
  expect(again.result).toStrictEqual({ kind: 'done' });
  expect(all.map(({ node }) => node.notes('stopped').map(({ by }) => by))).toStrictEqual(all.map(() => ['anna on n1']));
});
