// What comparing lists repairs, and what it costs when there is nothing that it can repair.
//
// @module-tag slow

import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { asMonotonic } from '../../../src/base/pure/monotonic.ts';
import { type GossipMessage, LIST_LIMITS, tagKey } from '../../../src/membership/index.ts';
import { bucketOf, checksumOf } from '../../../src/membership/list/checksums.ts';
import { GossipCluster } from '../../simulator/membership/cluster.ts';
import { timeUntilRight } from '../../simulator/membership/everyday.ts';
import { massFailure, split, warmFleet } from '../../simulator/membership/fleet-figures.ts';
import type { GossipHost } from '../../simulator/membership/host.ts';

const MINUTE_MS = 60_000;

/** The comparisons and requests that the average host sends in a minute. */
function repairsPerMinute(cluster: GossipCluster, minutes = 2): number {
  let count = 0;
  cluster.network.onSend = ({ message: { kind } }) => {
    if (kind === 'compare' || kind === 'member-request') count += 1;
  };
  cluster.run(minutes * MINUTE_MS);
  return count / minutes / cluster.running.length;
}

/** Changes a tag in such a way that `host` misses the news. */
function changeUnseenBy(cluster: GossipCluster, host: GossipHost, owner: GossipHost): void {
  const { lossOf } = cluster.network;
  cluster.network.lossOf = (_, to) => Number(to === host.number);
  cluster.setValues(owner, { [tagKey('version')]: `${cluster.nowMs}` });
  cluster.run(280);
  cluster.network.lossOf = lossOf;
}

test('lists that agree are never compared, even if only some of them have a dead host', () => {
  const cluster = warmFleet(10);
  massFailure(cluster, 1);
  cluster.start();
  cluster.run(10_000);
  expect(repairsPerMinute(cluster)).toBe(0);
});

test('a host that has missed a change does not wait for its slice of the list', () => {
  const cluster = warmFleet(200);
  for (const owner of cluster.hosts.slice(10, 15)) {
    changeUnseenBy(cluster, cluster.host(5), owner);
    expect(timeUntilRight(cluster)).toBeLessThanOrEqual(2000);
  }
});

test('a dismissal reaches every list, although no checksum shows it', () => {
  const cluster = warmFleet(300);
  const [operator, dead] = [cluster.host(5), cluster.host(299)];
  massFailure(cluster, 1);
  cluster.runStep(operator, (step) => operator.membership.dismiss(operator.rowOf(dead)!, step));
  expect(cluster.timeUntil((host) => host.rowOf(dead)?.departed === 'left')).toBeLessThan(1000);
});

test('hosts that were cut off learn that a suspect has said goodbye', () => {
  const cluster = warmFleet(250);
  const leaver = cluster.host(99);
  split(cluster, 5);
  cluster.stop(leaver);
  cluster.run(1000);
  cluster.network.lossOf = () => 0;
  expect(cluster.timeUntil((host) => host.rowOf(leaver)?.departed === 'stopped')).toBeLessThan(
    3500,
  );
});

// Its last packets had waited in the sleeper's socket, so their heartbeats seemed new.
test.for([1, 2, 3])('a paused host brings back no process that we have dropped (%i)', (seed) => {
  const cluster = warmFleet(30, { seed });
  const [sleeper, old] = [cluster.host(3), cluster.host(4)];
  cluster.stall(sleeper, 40_000);
  cluster.run(5000);
  cluster.start(4);
  cluster.run(34_000);
  for (let ms = 0; ms < 5000; ms += 50) {
    cluster.run(50);
    expect(cluster.hosts.slice(5).filter((host) => host.rowOf(old)).length).toBe(0);
  }
});

test('the same difference is worth a comparison again once it has been made up', () => {
  const cluster = warmFleet(4);
  const [host, peer, flapper] = [cluster.host(0), cluster.host(1), cluster.host(3)];
  const checksum = host.list.checksums.byBucket(host.self).reduce((a, b) => a ^ b) >>> 0;
  let count = 0;

  cluster.network.onSend = ({ from, message }) =>
    (count += Number(from === host && message.kind === 'compare'));
  for (let flap = 0; flap < 40; flap++) {
    cluster.stall(flapper, 15_000);
    cluster.run(14_000);
    count = 0;
    const push = { kind: 'push', entries: [], checksum } as const;
    cluster.runStep(host, (step) =>
      host.membership.receive(peer.address, peer.header(step.now), push, step),
    );
    cluster.run(900);
    expect(count > 0, `flap ${flap}`).toBe(host.isSuspecting(flapper));
    cluster.run(5000);
  }
});

describe('lists that can never agree', () => {
  /** As a later version with higher limits might, the host publishes what its peers refuse. */
  function publishInvalidTag(cluster: GossipCluster, { self }: GossipHost): void {
    const value = self.values.with({ [tagKey('a')]: '\n' }, asMonotonic(cluster.nowMs));
    Object.defineProperty(self, 'values', { value });
  }

  const CAUSES: Record<string, (cluster: GossipCluster) => void> = {
    'a refused tag': (cluster) => publishInvalidTag(cluster, cluster.host(4)),
    'a full list'(cluster) {
      Object.defineProperty(cluster.host(4).list, 'isFull', { value: true });
      cluster.start();
    },
    'a one-way link': ({ network }) =>
      (network.lossOf = (from, to) => Number(from === 3 && to === 4)),
    'a deaf host': ({ network }) => (network.lossOf = (_, to) => Number(to === 4)),
  };

  // A calm agent sends 120 datagrams a minute.
  test.for(Object.keys(CAUSES))('because of %s are only tried about once a minute', (cause) => {
    const cluster = warmFleet(6);
    CAUSES[cause]!(cluster);
    cluster.run(4 * MINUTE_MS);
    expect(repairsPerMinute(cluster)).toBeLessThanOrEqual(6);
  });

  test('still get other changes in time', () => {
    const cluster = warmFleet(150);
    const odd = cluster.host(4);
    publishInvalidTag(cluster, odd);
    cluster.run(MINUTE_MS);
    for (const owner of cluster.hosts.slice(10, 15)) {
      changeUnseenBy(cluster, odd, owner);
      const isRight = () => odd.rowOf(owner)?.values.version === owner.self.values.version;
      expect(cluster.timeUntil((host) => host !== odd || isRight())).toBeLessThan(2000);
    }
  });
});

test('whatever happens to a list, its checksums are those of its live members', () => {
  const move = fc.tuple(
    fc.constantFrom('tag', 'crash', 'stop', 'start', 'stall', 'dismiss'),
    fc.nat(5),
    fc.nat(6000),
  );
  const property = fc.property(fc.nat(), fc.array(move), (seed, moves) => {
    const cluster = new GossipCluster(7, { seed });
    const operator = cluster.host(6);
    cluster.network.lossOf = () => 0.1;
    for (const [what, number, ms] of moves) {
      const host = cluster.host(number);
      const row = operator.rowOf(host);
      if (what === 'tag') cluster.setValues(host, { [tagKey('a')]: `${ms}` });
      else if (what === 'start') cluster.start(number);
      else if (what === 'stall') cluster.stall(host, 3 * ms);
      else if (what !== 'dismiss') cluster[what](host);
      else if (row) cluster.runStep(operator, (step) => operator.membership.dismiss(row, step));
      cluster.run(ms);
      for (const { list, self } of cluster.running) {
        const sums = new Uint32Array(LIST_LIMITS.buckets);
        for (const { incarnation, values } of [self, ...list.all.filter(({ isLive }) => isLive)]) {
          sums[bucketOf(incarnation)]! ^= checksumOf(incarnation, values.version);
        }
        expect(list.checksums.byBucket(self).join()).toBe(sums.join());
      }
    }
  });

  fc.assert(property, { numRuns: 40 });
});

test('any comparison gets at most four digests, and changes nothing', () => {
  const cluster = new GossipCluster(500, { runningCount: 1 });
  const [host, peer] = [cluster.host(0), cluster.host(1)];
  const ours = [...host.list.checksums.byBucket(host.self)];
  const changes = fc.dictionary(fc.nat(ours.length - 1).map(String), fc.nat(), { size: 'medium' });
  const property = fc.property(changes, fc.nat(2 * ours.length), (changed, length) => {
    const checksums = ours.map((sum, bucket) => changed[bucket] ?? sum).slice(0, length);
    const sent: GossipMessage[] = [];
    const step = {
      now: asMonotonic(0),
      send: (_: unknown, message: GossipMessage) => sent.push(message),
      drop: () => {},
    };
    host.membership.receive(peer.address, peer.header(0), { kind: 'compare', checksums }, step);

    expect(sent.length).toBeLessThanOrEqual(4);
    expect(sent.length === 0).toBe(checksums.join() === ours.join());
    const news = sent.filter((message) => message.kind === 'news');
    const others = news.flatMap(({ entries }) => entries.slice(1));
    const buckets = others.map(({ incarnation }) => bucketOf(incarnation));
    expect(buckets.filter((bucket) => checksums[bucket] === ours[bucket])).toEqual([]);
    expect([...host.list.checksums.byBucket(host.self)]).toEqual(ours);
  });
  fc.assert(property);
});
