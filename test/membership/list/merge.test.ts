// The rule that gossip rests on: the highest counter wins, in whatever order packets arrive.

import fc from 'fast-check';
import { expect, test } from 'vitest';
import { asMonotonic } from '../../../src/base/pure/monotonic.ts';
import { PROFILES } from '../../../src/base/pure/timings.ts';
import { Member } from '../../../src/membership/list/member.ts';
import { MemberList } from '../../../src/membership/list/member-list.ts';
import { mergeDigestItem, mergeHeader, mergeRelayed } from '../../../src/membership/list/merge.ts';
import { addressOf, idOf, infoOf, plainIncarnation } from '../../support/data/members.ts';

const HOSTS = [1, 2, 3, 4];

interface Heartbeat {
  readonly host: number;
  readonly counter: number;
  readonly route: 'direct' | 'gossiped' | 'relayed';
}

/** Some heartbeats, and the same ones again: shuffled, and with duplicates. */
function deliveries(...routes: Heartbeat['route'][]): fc.Arbitrary<[Heartbeat[], Heartbeat[]]> {
  const heartbeat = fc.record({
    host: fc.constantFrom(...HOSTS),
    counter: fc.integer({ min: 1, max: 50 }),
    route: fc.constantFrom(...routes),
  });
  return fc.array(heartbeat, { maxLength: 40, size: 'max' }).chain((sent) => {
    const shuffled = fc
      .subarray([...sent, ...sent])
      .map((duplicates) => [...sent, ...duplicates])
      .chain((all) => fc.shuffledSubarray(all, { minLength: all.length }));
    return fc.tuple(fc.constant(sent), shuffled);
  });
}

/** Merges one heartbeat per second into a new list. A heartbeat's load is equal to its counter. */
function merge(heartbeats: readonly Heartbeat[]): readonly Member[] {
  const list = new MemberList(plainIncarnation(0), { timings: () => PROFILES.lan });
  for (const host of HOSTS) {
    list.add(new Member(idOf(host), plainIncarnation(host), infoOf(host), 0, asMonotonic(0)));
  }
  // A member's first direct packet replaces whatever others have said about it, so that comes
  // first.
  const greetings = HOSTS.map((host): Heartbeat => ({ host, counter: 1, route: 'direct' }));

  for (const [i, { host, counter, route }] of [...greetings, ...heartbeats].entries()) {
    const now = asMonotonic(1000 * i);
    const incarnation = plainIncarnation(host);
    const member = list.get(incarnation)!;
    const header = { clusterHash: 0, sender: incarnation, counter, load: counter };
    const entry = { incarnation, counter, ageMs: 0, load: counter, version: 1, isDoubted: false };
    if (route === 'direct') mergeHeader(list, member, header, addressOf(host), now);
    else if (route === 'gossiped') mergeDigestItem(list, member, entry, now);
    else mergeRelayed(list, incarnation, counter, now);
  }
  return list.all;
}

function highestCounters(heartbeats: readonly Heartbeat[]): number[] {
  return HOSTS.map((host) =>
    Math.max(1, ...heartbeats.filter((sent) => sent.host === host).map(({ counter }) => counter)),
  );
}

test('in any order, and with duplicates, each member ends up with its highest counter', () => {
  fc.assert(
    fc.property(deliveries('direct', 'gossiped', 'relayed'), ([sent, shuffled]) => {
      for (const order of [sent, shuffled]) {
        expect(merge(order).map(({ counter }) => counter)).toEqual(highestCounters(sent));
      }
    }),
  );
});

test('each member ends up with the load that came with its highest counter', () => {
  fc.assert(
    fc.property(deliveries('direct', 'gossiped'), ([sent, shuffled]) => {
      for (const order of [sent, shuffled]) {
        expect(merge(order).map(({ load }) => load)).toEqual(highestCounters(sent));
      }
    }),
  );
});

test('a heartbeat that arrives again is no sign of life', () => {
  const timesSeen = (heartbeats: Heartbeat[]) =>
    merge(heartbeats).map(({ sentAtByAge }) => sentAtByAge);
  fc.assert(
    fc.property(deliveries('direct', 'gossiped', 'relayed'), ([sent, shuffled]) => {
      expect(timesSeen([...sent, ...shuffled])).toEqual(timesSeen(sent));
    }),
  );
});
