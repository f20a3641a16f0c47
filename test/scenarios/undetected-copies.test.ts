// These histories break assumption 2 by restoring or copying the disk of voter b, and R6 doesn't
// save them, although the other two voters keep running. They show where R6's detection ends, so
// the tests expect a checker to fail. Each breaks a condition that test/model/who-votes.m names.

import { expect, test } from 'vitest';
import { isGossip } from '../../src/membership/index.ts';
import { NO_SESSION } from '../../src/quorum/cluster-state-types.ts';
import { ELSEWHERE } from '../simulator/script/cluster.ts';
import { holds, request, timeUntil } from '../simulator/script/holders.ts';
import { atRest, quorate } from '../simulator/script/setups.ts';

const COPY = { address: ELSEWHERE };

/** Returns the voters a, b and c, and a member that holds the lock `web`. */
function clusterWithHolder() {
  const { cluster, all, seeds } = atRest(4, { maxVoters: 3 });
  const [a, b, c, holder] = all;
  request(holder, 'web');
  cluster.pass(2000);
  expect(holds('web')(holder)).toBe(true);
  return { cluster, a, b, c, holder, seeds };
}

test('a voter and its copy on two sides of a partition both decide', () => {
  const { cluster, a, b, c, holder, seeds } = clusterWithHolder();
  cluster.cut([a, b, holder], [c, COPY]);
  cluster.restart(b, { seeds, ...COPY });
  expect(() => cluster.pass(15_000)).toThrow(/^I[12]-/);
});

test('a restored voter decides a version again with a voter that has missed its last writes', () => {
  const { cluster, leader: a, others, seeds } = atRest(3);
  const [b, c] = others;
  const backup = b.state;
  cluster.cut([a, b], [c]);
  request(a, 'web');
  cluster.pass(1000);
  expect(holds('web')(a)).toBe(true);

  b.crash();
  cluster.heal();
  cluster.cut([a], [b, c]);
  cluster.restart(b, { seeds, state: backup });
  expect(() => cluster.pass(15_000)).toThrow(/^I2-/);
});

test.each(['arrive', 'are lost'])(
  "a copy only keeps the original's promise if `in-use` answers %s",
  (how) => {
    const { cluster, a, b, c, holder, seeds } = clusterWithHolder();
    const copy = cluster.restart(b, { seeds, ...COPY });
    cluster.cut([holder], [copy]);
    cluster.shouldDrop = ({ from, to, messages }) =>
      messages.some((message) => {
        if (message.kind === 'vote-check-reply') {
          return how === 'are lost' && message.use === 'in-use';
        }
        if (message.kind === 'heartbeat') return from === holder && to === c;
        return message.kind === 'relayed' || (from === b && isGossip(message));
      });
    cluster.pass(10_000);

    // The original goes on renewing the holder's lease until it notices that no majority hears it.
    cluster.cut([b], [a, c, copy]);
    const pass = expect(() => cluster.pass(15_000));
    if (how === 'arrive') pass.not.toThrow();
    else pass.toThrow(/^I1-/);
  },
);

test('a process that never learns that its session has ended renews leases beside its copy', () => {
  const { cluster, a, b, c, holder, seeds } = clusterWithHolder();
  // The original gets a session, but no lease, so it has no reason to fence itself later.
  b.command({ kind: 'stop' });
  cluster.pass(2000);
  const original = cluster.restart(b, { seeds });
  cluster.shouldDrop = ({ to, messages }) =>
    to === original &&
    messages.some((message) =>
      message.kind === 'ack' ? message.session !== NO_SESSION : message.kind === 'relayed',
    );
  cluster.pass(2000);
  expect(quorate(original)).toBe(false);

  // From here on, neither the original nor the holder learns of any new version.
  cluster.isTcpAllowed = false;
  let isHolderHeardByC = true;
  cluster.shouldDrop = ({ from, to, messages }) =>
    messages.some(({ kind }) => {
      if (kind === 'deltas') return to === original || to === holder;
      if (kind === 'heartbeat') return from === holder && to === c && !isHolderHeardByC;
      return kind === 'relayed';
    });
  cluster.cut([original], [a, c, holder]);
  cluster.pass(6000);
  const copy = cluster.restart(original, { seeds, ...COPY });
  cluster.cut([copy], [original, holder]);
  expect(timeUntil(cluster, () => quorate(copy), 10_000)).toBeLessThan(10_000);

  cluster.heal();
  cluster.cut([copy], [original, holder]);
  cluster.pass(3000);
  isHolderHeardByC = false;
  expect(() => cluster.pass(15_000)).toThrow(/^I1-/);
});
