// The answer to a change of a note, on a host that gets its packets late (R9).

import { expect, test } from 'vitest';
import type { SimulatedAgent } from '../support/simulated-cluster.ts';
import { atRest, quorate } from '../support/watch.ts';

function change(on: SimulatedAgent, name: string, value: string | null) {
  return on.command({ kind: 'note', note: { kind: 'stopped', name, value, by: `anna on ${on.node.name}` } });
}

test('a stop that is typed after a stop and a start have succeeded does not report success while the lock is not stopped', () => {
  const { cluster, all, leader } = atRest(3);
  const late = all.find((one) => one !== leader)!;
  // All packets to one host need a second. None is lost, and they stay in order.
  const send = cluster.network.send.bind(cluster.network);
  cluster.network.send = (from, to, bytes) => {
    const kept = new Uint8Array(bytes);
    if (to === late.address) cluster.scheduler.schedule(1000, () => send(from, to, kept));
    else send(from, to, bytes);
  };
  const first = change(leader, 'web', '');
  cluster.pass(300);
  const second = change(leader, 'web', null);
  cluster.pass(300);
  expect([first.result, second.result, quorate(late)]).toStrictEqual([{ kind: 'done' }, { kind: 'done' }, true]);
  const stop = change(late, 'web', '');
  cluster.pass(60_000);
  expect(stop.result).toMatchObject(leader.node.notes('stopped').length > 0 ? { kind: 'done' } : { kind: 'refused' });
});

test('starting one lock does not make the stop of another one fail', () => {
  const { cluster, all, leader } = atRest(3);
  change(leader, 'db', '');
  cluster.pass(1000);
  const results = [change(leader, 'db', null), change(all.find((one) => one !== leader)!, 'web', '')];
  cluster.pass(5000);
  expect(results.map(({ result }) => result)).toStrictEqual([{ kind: 'done' }, { kind: 'done' }]);
});
