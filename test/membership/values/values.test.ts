// Gossiped values: how they spread, and what a receiver refuses.

import fc from 'fast-check';
import { expect, test } from 'vitest';
import { asMonotonic } from '../../../src/base/pure/monotonic.ts';
import { TAG_LIMITS, tagKey, VALUE_LIMITS, Values } from '../../../src/membership/index.ts';
import { decode, encode } from '../../../src/network/wire/index.ts';
import { GossipCluster } from '../../simulator/membership/cluster.ts';
import { measureTagChangeMs, median } from '../../simulator/membership/figures.ts';

test.each([5, 50])(
  'a changed tag reaches all of %i hosts within a second, at the median',
  (count) => {
    const cluster = new GossipCluster(count);
    const times = Array.from({ length: 21 }, () => measureTagChangeMs(cluster));
    expect(median(times)).toBeLessThan(1000);
    expect(Math.max(...times)).toBeLessThan(3000);
  },
);

test('a host that was cut off learns which tags were changed and removed meanwhile', () => {
  const cluster = new GossipCluster(5);
  const owner = cluster.host(0);
  cluster.setValues(owner, { 'tag/kept': '1', 'tag/changed': '1', 'tag/removed': '1' });
  cluster.run(3000);
  cluster.network.lossOf = (from, to) => (from === 4 || to === 4 ? 1 : 0);
  cluster.setValues(owner, { 'tag/changed': '2', 'tag/removed': null });
  cluster.run(60_000);
  cluster.network.lossOf = () => 0;
  cluster.run(5000);
  expect(contentOf(cluster.host(4).rowOf(owner)!.values)).toEqual({
    'tag/kept': '1',
    'tag/changed': '2',
  });
});

function many(count: number, prefix: string, value: string): [string, string][] {
  return Array.from({ length: count }, (_, i) => [`${prefix}${i}`, value]);
}

test.each<[string, [string, string][]]>([
  ['too many tags', many(TAG_LIMITS.countMax + 1, tagKey('t'), '')],
  ['a tag that is too long', [[tagKey('t'), 'x'.repeat(TAG_LIMITS.valueBytesMax + 1)]]],
  ['tags that are too long together', many(5, tagKey('t'), 'x'.repeat(TAG_LIMITS.valueBytesMax))],
  ['a line break in a tag', [[tagKey('web'), '80;\nserver evil']]],
  ['a malformed tag name', [[tagKey('-rf'), '']]],
  ['too many values', many(VALUE_LIMITS.countMax + 1, 'v', '')],
  ['a value that is too long', [['v', 'x'.repeat(VALUE_LIMITS.valueBytesMax + 1)]]],
  ['values that are too long together', many(5, 'v', 'x'.repeat(VALUE_LIMITS.valueBytesMax))],
  ['a malformed key', [['two words', '']]],
])('both the owner and a receiver refuse %s', (_what, entries) => {
  const cluster = new GossipCluster(2);
  const owner = cluster.host(0);
  const receiver = cluster.host(1);
  const before = owner.self.values;
  const changes = Object.fromEntries(entries);
  expect(cluster.setValues(owner, changes)).not.toBeNull();
  expect(owner.self.values).toBe(before);

  // A modified agent sends them anyway.
  const { id, info, clusterHash, incarnation, counter } = owner.self;
  const delta = before.with(changes, asMonotonic(0)).deltaSince(0, asMonotonic(0));
  const entry = {
    incarnation,
    counter,
    ageMs: 0,
    load: 0,
    version: delta.version,
    isDoubted: false,
  };

  const members = [{ identity: { id, info }, clusterHash, entry, delta }];
  cluster.runStep(owner, (step) =>
    step.send([receiver.address], { kind: 'member-deltas', isNews: true, members }),
  );
  cluster.run(1000);
  expect(receiver.dropReasons).toContain('invalid-values');
  expect(receiver.rowOf(owner)?.values).toBe(before);
});

test('a value that is years old keeps its age on the wire', () => {
  const ageMs = 2000 * 86_400_000;
  const cluster = new GossipCluster(2);
  const received: unknown[] = [];
  cluster.network.onSend = ({ header, message }) => {
    if (message.kind === 'member-deltas') {
      received.push(decode(encode([{ ...header, stateVersion: 0, message }])).envelopes[0]);
    }
  };
  cluster.host(0).self.setValues({ web: '80' }, asMonotonic(-ageMs));
  cluster.run(4000);
  const changed = [{ key: 'web', ageMs: expect.closeTo(ageMs, -4) }];
  expect(received[0]).toMatchObject({ message: { members: [{ delta: { changed } }] } });
});

test('a copy is always a state that the owner had, in whatever order deltas arrive', () => {
  const change = fc.dictionary(fc.constantFrom('a', 'b', 'c'), fc.constantFrom('1', '2', null), {
    maxKeys: 3,
  });
  const move = fc.record({
    change,
    source: fc.nat(),
    since: fc.nat(),
    delta: fc.nat(),
    copy: fc.nat(2),
  });

  const now = asMonotonic(0);
  const property = fc.property(fc.array(move, { maxLength: 40, size: 'max' }), (moves) => {
    let owner = Values.NONE;
    const history = new Map([[owner.version, owner]]);
    const copies = [owner, owner, owner];
    const inFlight = [];

    for (const { change, source, since, delta, copy } of moves) {
      owner = owner.with(change, now);
      history.set(owner.version, owner);
      // Copies pass deltas on as well, and any delta may arrive late or twice.
      const sender = [owner, ...copies][source % 4]!;
      inFlight.push(sender.deltaSince(since % (sender.version + 1), now));
      const merged = copies[copy]!.merge(inFlight[delta % inFlight.length]!, now);
      expect(merged.all).toEqual(history.get(merged.version)?.all);
      copies[copy] = merged;
    }
    for (const copy of copies) {
      expect(copy.merge(owner.deltaSince(copy.version, now), now)).toEqual(owner);
    }
  });
  fc.assert(property, { numRuns: 300 });
});

function contentOf({ all }: Values): Record<string, string> {
  return Object.fromEntries(all.map(({ key, value }) => [key, value]));
}
