// A host's address changes while its agent is running. The others keep answering to the old address
// until they learn the new one (set-address).
//
// @module-tag slow

import { expect, test } from 'vitest';
import { ELSEWHERE } from '../simulator/script/cluster.ts';
import { atRest, quorate } from '../simulator/script/setups.ts';

test.each([3, 9])('a changed address fences none of %i members', (count) => {
  for (const afterMs of [500, 10_000]) {
    const { cluster, all, t0, leader } = atRest(count);
    leader.moveTo(ELSEWHERE);
    cluster.pass(afterMs);
    leader.command({ kind: 'set-address', address: ELSEWHERE });
    cluster.pass(1000);

    expect(quorate(leader)).toBe(true);
    cluster.pass(30_000);
    expect(all.map((agent) => agent.view(leader.node.name)?.address)).toStrictEqual(
      all.map(() => ELSEWHERE),
    );
    expect(cluster.transcript(t0, (what) => /^(fenced|member-failed)/.test(what))).toStrictEqual(
      [],
    );
  }
});
