// Attacks on the roll call. Times are until the last list is right.
//
// @module-tag slow

import { describe, expect, test } from 'vitest';
import { GossipCluster } from '../../simulator/membership/cluster.ts';
import { timeUntilRight } from '../../simulator/membership/everyday.ts';
import {
  bridgedHalves,
  cutOff,
  heal,
  massFailure,
  moveThreeFarAway,
  observeUntil,
  split,
  suspicionsWithinSides,
  warmFleet,
} from '../../simulator/membership/fleet-figures.ts';
import type { Packet } from '../../simulator/membership/network.ts';

const SLOW = { tags: 'slow', timeout: 600_000 };
const SEEDS = [1, 2, 3];

/** Suspicions that involve none of the first `sickCount` hosts. */
function amongHealthy({ suspicions }: GossipCluster, sickCount: number) {
  return suspicions.filter(({ by, of }) => by >= sickCount && of >= sickCount);
}

/** Collects the packets of this kind that are sent from now on. */
function record(cluster: GossipCluster, kind: Packet['message']['kind']): Packet[] {
  const packets: Packet[] = [];
  cluster.network.onSend = (packet) => {
    if (packet.message.kind === kind) packets.push(packet);
  };
  return packets;
}

describe('when many hosts die', () => {
  test('a fifth of 100 are suspect within 5 s, and the calls stop', () => {
    const cluster = warmFleet(100);
    expect(massFailure(cluster, 20).ms).toBeLessThanOrEqual(5000);
    cluster.run(1000);
    const calls = record(cluster, 'call');
    cluster.run(20_000);
    expect(calls.length).toBe(0);
    expect(cluster.suspicions.length).toBe(0);
  });

  test('so are a fifth of 1,000, with few datagrams left waiting for ARP', SLOW, () => {
    const cluster = warmFleet(1000);
    const toDead = cluster.hosts.map(() => 0);
    cluster.network.onSend = ({ from, to }) => {
      if (!to.isRunning) toDead[from.number]! += 1;
    };
    const { ms, peakSent, cutOff } = massFailure(cluster, 200);
    expect(ms).toBeLessThanOrEqual(5000);
    expect(peakSent).toBeLessThanOrEqual(60);
    // The socket has room for about 500.
    expect(Math.max(...toDead)).toBeLessThan(100);
    expect(cutOff.size).toBe(0);
    expect(cluster.suspicions.length).toBe(0);
  });

  test('one crash needs no roll call', () => {
    const cluster = warmFleet(50);
    const calls = record(cluster, 'call');
    expect(massFailure(cluster, 1).ms).toBeLessThan(8000);
    expect(calls.length).toBe(0);
  });

  // The new process hears from everybody who is probing the old one, and probes them all in turn.
  // That used to count as a backlog, so its first doubt made the whole fleet call the roll.
  test.for(SEEDS)('nor does a restart while the fleet is probing the crash (seed %i)', (seed) => {
    const cluster = warmFleet(300, { seed });
    const crashed = cluster.host(50);
    cluster.crash(crashed);
    const doubterCount = () =>
      cluster.running.filter((host) => host.rowOf(crashed)?.isDoubted).length;
    while (doubterCount() < 30) cluster.run(20);
    cluster.run(150);

    // A few lost packets give it something to doubt.
    cluster.network.lossOf = (_, to) => (to === crashed.number ? 0.1 : 0);
    const calls = record(cluster, 'call');
    cluster.start(crashed.number);
    expect(timeUntilRight(cluster)).toBeLessThan(5000);
    expect(calls).toHaveLength(0);
  });

  // The slowest case, because the probes may back up only when they have nearly finished.
  test.for(SEEDS)('five are suspect within 6.5 s (seed %i)', SLOW, (seed) => {
    expect(massFailure(warmFleet(100, { seed }), 5).ms).toBeLessThanOrEqual(6500);
  });

  test('those that die during a roll call are found too', SLOW, () => {
    const cluster = warmFleet(100);
    for (let wave = 0; wave < 9; wave++) {
      for (const host of cluster.running.slice(-3)) cluster.crash(host);
      cluster.run(700);
    }
    expect(massFailure(cluster, 3).ms).toBeLessThanOrEqual(6500);
    expect(cluster.suspicions).toEqual([]);
  });

  test('a deaf and a starved host hold nobody up', SLOW, () => {
    const cluster = warmFleet(100);
    cluster.network.lossOf = (_, to) => Number(to === 0);
    cluster.starve(cluster.host(1), 900);
    cluster.run(20_000);
    const dead = cluster.hosts.slice(80);
    for (const host of dead) cluster.crash(host);
    const { ms } = observeUntil(
      cluster,
      (host) => host.number < 2 || dead.every((other) => host.isSuspecting(other)),
    );
    expect(ms).toBeLessThanOrEqual(5500);
    expect(amongHealthy(cluster, 2)).toEqual([]);
  });

  test('ten deaf hosts that recover meanwhile mislead nobody', SLOW, () => {
    const cluster = warmFleet(100);
    const hearsAtMs = cluster.nowMs + 7500;
    cluster.network.lossOf = (_, to) => Number(to < 10 && cluster.nowMs < hearsAtMs);
    cluster.run(5000);
    const { ms, cutOff } = massFailure(cluster, 33);
    expect(ms).toBeLessThanOrEqual(6000);
    expect([...cutOff].filter(({ number }) => number >= 10)).toHaveLength(0);
    expect(amongHealthy(cluster, 10)).toEqual([]);
  });

  test('30 % loss that sets in at the same time only slows it down', SLOW, () => {
    const cluster = warmFleet(100);
    cluster.network.lossOf = () => 0.3;
    const { ms, cutOff } = massFailure(cluster, 33);
    expect(ms).toBeLessThanOrEqual(7500);
    expect(cutOff.size).toBe(0);
    expect(cluster.suspicions.length).toBe(0);
  });

  test('a tenth of the links may be one-way', SLOW, () => {
    const cluster = warmFleet(100);
    const isBroken = Array.from({ length: 100 * 100 }, () => cluster.random.chance(0.1));
    cluster.network.lossOf = (from, to) => Number(isBroken[100 * from + to]);
    cluster.run(20_000);
    cluster.suspicions.length = 0;
    expect(massFailure(cluster, 20).ms).toBeLessThanOrEqual(6000);
    // Probes alone make about as many mistakes on such a network.
    expect(cluster.suspicions.length).toBeLessThanOrEqual(2);
  });

  test.for(SEEDS)('hosts that are up to 1.5 s away stay live (seed %i)', SLOW, (seed) => {
    const cluster = warmFleet(60, { seed });
    moveThreeFarAway(cluster);
    // A first probe of a host only waits a second, with or without a roll call, so we let all meet.
    cluster.run(300_000);
    cluster.suspicions.length = 0;
    // The farthest host itself takes a second for each turn.
    expect(massFailure(cluster, 12).ms).toBeLessThan(15_000);
    expect(cluster.suspicions).toEqual([]);
  });

  test("rolls that the network has held back don't keep the dead alive", () => {
    const cluster = warmFleet(60);
    const rolls = record(cluster, 'roll');
    massFailure(cluster, 12);
    cluster.run(10_000);
    const heldBack = rolls.filter(({ from, to }) => from.number < 36 && to.number < 36);
    const dead = cluster.running.slice(36);
    for (const host of dead) cluster.crash(host);
    cluster.run(2500);
    for (const { from, to, header, message } of heldBack.slice(-20)) {
      cluster.runStep(to, (step) => to.membership.receive(from.address, header, message, step));
    }
    expect(observeUntil(cluster, ({ suspects }) => suspects.size === 24).ms).toBeLessThan(3000);
  });
});

// Peers once declined calls that reached them late, so the starter had to call everybody itself.
test('when round trips jump to half a second, a crash is still noticed', SLOW, () => {
  const cluster = warmFleet(100);
  cluster.network.latencyMs = 250;
  cluster.run(15_000);
  expect(massFailure(cluster, 1).ms).toBeLessThan(25_000);
});

describe('in a partition', () => {
  test.for([
    { fault: 'cut', count: 33, limitMs: 5000 },
    { fault: 'cut', count: 50, limitMs: 5000 },
    { fault: 'deaf', count: 10, limitMs: 5000 },
    { fault: 'mute', count: 10, limitMs: 6500 },
  ] as const)(
    '$count of 100 are $fault, and both sides know within $limitMs ms',
    SLOW,
    ({ fault, count, limitMs }) => {
      const cluster = warmFleet(100);
      const { ms, cutOff } = split(cluster, count, fault);
      expect(ms).toBeLessThanOrEqual(limitMs);
      expect(cutOff.size).toBe(count === 50 ? 100 : count);
      cluster.run(10_000);
      expect(heal(cluster).ms).toBeLessThanOrEqual(2500);
      expect(suspicionsWithinSides(cluster, count)).toEqual([]);
    },
  );

  test.for([1, 2, 3, 4, 6])(
    'that heals after %i s, nobody suspects their own side',
    SLOW,
    (seconds) => {
      const cluster = warmFleet(100);
      cluster.network.lossOf = (from, to) => Number(from < 33 !== to < 33);
      cluster.run(1000 * seconds);
      expect(heal(cluster).ms).toBeLessThanOrEqual(5000);
      cluster.run(5000);
      expect(suspicionsWithinSides(cluster, 33)).toEqual([]);
    },
  );

  test('hosts with a fiftieth of a core suspect only the other side', () => {
    const cluster = warmFleet(60);
    cluster.network.datagramMs = 10;
    cluster.run(5000);
    expect(split(cluster, 20).ms).toBeLessThan(8000);
    expect(suspicionsWithinSides(cluster, 20)).toEqual([]);
  });

  test.for([3, 5, 10, 20])('%i of 1,000 know within 6 s, and find each other', (runningCount) => {
    const cluster = new GossipCluster(1000, { runningCount });
    // They would meet through the seeds, which a real minority seldom has.
    for (const { upperLayer } of cluster.running) upperLayer.seeds = () => [];
    expect(cutOff(cluster, runningCount).ms).toBeLessThanOrEqual(6000);
    expect(split(cluster, runningCount).ms).toBeLessThanOrEqual(30_000);
  });

  test.for(SEEDS)('halves that meet through one host are not cut off (seed %i)', (seed) => {
    const cluster = warmFleet(40, { seed });
    expect(bridgedHalves(cluster, 1).cutOff.size).toBe(0);
    // A doubt seldom reaches the one host that could dispel it. Probes alone made 188 mistakes.
    expect(cluster.suspicions.length).toBeLessThan(120);
  });

  test('nor are halves that meet through ten', SLOW, () => {
    const cluster = warmFleet(100);
    expect(bridgedHalves(cluster, 10).cutOff.size).toBe(0);
    expect(cluster.suspicions.length).toBeLessThan(80);
  });

  test.for([5, 10, 13])('half of 16 do not trust a list that lacks three or more (%i)', (seed) => {
    const cluster = warmFleet(16, { seed });
    cluster.network.lossOf = (from, to) => Number(from < 8 !== to < 8);
    for (let ms = 0; ms < 10_000; ms += 20) {
      cluster.run(20);
      for (const { side, suspects } of cluster.hosts) {
        if (suspects.size > 2) expect(side).not.toBe('majority');
      }
    }
  });

  test('a host that is cut off halfway through a roll call trusts none of it', SLOW, () => {
    for (let afterMs = 1800; afterMs <= 2600; afterMs += 100) {
      const cluster = warmFleet(60);
      const observer = cluster.host(0);
      for (const host of cluster.hosts.slice(48)) cluster.crash(host);
      cluster.run(afterMs);
      cluster.network.lossOf = (from, to) => Number(from === 0 || to === 0);
      cluster.timeUntil(
        (host) => host !== observer || cluster.suspicions.some(({ by }) => by === 0),
      );

      expect(observer.side).not.toBe('majority');
      const { ms, confident } = cutOff(cluster, 1);
      expect(ms).toBeLessThanOrEqual(5000);
      expect(confident.has(observer)).toBe(false);
    }
  });
});

// A roll call once ended while they were still working off its calls. They missed the first probes,
// so everybody probed them, which kept them behind for most of a minute.
test('slow hosts are not swamped after an outage', SLOW, () => {
  const cluster = warmFleet(150);
  for (const host of cluster.hosts.slice(-15)) host.datagramMs = 10;
  cluster.network.lossOf = () => 1;
  cluster.run(10_000);
  expect(heal(cluster).ms).toBeLessThanOrEqual(5000);
  cluster.run(4000);
  expect(Math.max(...cluster.hosts.map(({ waitingCount }) => waitingCount))).toBeLessThan(10);
});

// Peers once stopped joining its roll calls, and it then needed minutes to get its lists right.
test('a flapping rack always learns which side it is on, and holds up no tags', SLOW, () => {
  const cluster = warmFleet(200);
  const times: number[] = [];
  for (let flap = 0; flap < 4; flap++) {
    times.push(cutOff(cluster, 10).ms);
    cluster.run(1000);
    expect(heal(cluster).ms).toBeLessThanOrEqual(3000);
    for (const host of cluster.hosts.slice(160)) cluster.setValues(host, { flap: `${flap}` });
    expect(timeUntilRight(cluster)).toBeLessThanOrEqual(3000);
    cluster.run(1000);
  }

  // Now and then, nobody calls one of the rack's hosts, which then needs a roll call of its own.
  expect(times.filter((ms) => ms > 6000).length).toBeLessThanOrEqual(1);
  expect(Math.max(...times)).toBeLessThanOrEqual(7500);
  expect(amongHealthy(cluster, 10)).toEqual([]);
});

describe('one sick host', () => {
  test.for([6000, 8000])('that is away for %i ms at a time costs the others little', (awayMs) => {
    const cluster = warmFleet(40);
    const isAway = () => cluster.nowMs % 10_000 < awayMs;
    cluster.network.lossOf = (from, to) => Number((from === 9 || to === 9) && isAway());
    cluster.run(25_000);
    const calls = record(cluster, 'call');
    cluster.run(60_000);
    // A roll call that runs its full length takes over 20 calls from each host.
    expect(calls.filter(({ from }) => from.number !== 9).length / 39 / 6).toBeLessThan(12);
    cluster.run(5000);
    expect(heal(cluster).ms).toBeLessThan(3000);
    // If its roll call went on although nobody is absent, these would stay on the roll meanwhile.
    expect(massFailure(cluster, 12).ms).toBeLessThanOrEqual(5500);
  });

  test("doesn't mislead new hosts", SLOW, () => {
    const cluster = warmFleet(200);
    for (let flap = 0; flap < 4; flap++) {
      if (flap === 2) for (let i = 0; i < 3; i++) cluster.start();
      cluster.run(10_000);
      cluster.network.lossOf = (from, to) => Number(from === 9 || to === 9);
      cluster.run(8000);
      expect(heal(cluster).ms).toBeLessThan(30_000);
    }
    expect(cluster.suspicions.filter(({ by, of }) => by !== 9 && of !== 9)).toEqual([]);
  });

  test('that reaches most of the fleet only through peers is not cut off', SLOW, () => {
    const cluster = warmFleet(45);
    cluster.network.lossOf = (from, to) => Number(Math.min(from, to) === 0 && from + to >= 15);
    expect(observeUntil(cluster, () => false, 300_000).cutOff.size).toBe(0);
    // Some doubts reach no peer that could dispel them. One wrong roll call would add all 30.
    expect(cluster.suspicions.length).toBeLessThan(30);
  });

  test.for([1, 2, 3])('that has many broken links still settles after a crash (%i)', (seed) => {
    const cluster = warmFleet(12, { seed });
    const [sick, dead] = [cluster.host(0), cluster.host(1)];
    cluster.network.lossOf = (from, to) => Number(Math.min(from, to) === 0 && from + to >= 6);
    cluster.run(60_000);
    cluster.crash(dead);
    const hasSettled = () => sick.rowOf(dead)?.isLive === false && sick.side === 'majority';
    expect(observeUntil(cluster, hasSettled).ms).toBeLessThan(15_000);
  });

  test(
    'that keeps starting roll calls still finds the dead, and notices its next outage',
    SLOW,
    () => {
      const cluster = warmFleet(100);
      for (let flap = 0; flap < 4; flap++) {
        expect(cutOff(cluster, 1).ms).toBeLessThan(10_000);
        heal(cluster);
        cluster.run(10_000);
      }
      // It misses the roll call of the others.
      const backAtMs = cluster.nowMs + 8000;
      cluster.stall(cluster.host(0), 8000);
      cluster.network.lossOf = (_, to) => Number(to === 0 && cluster.nowMs < backAtMs);
      expect(massFailure(cluster, 20).ms).toBeLessThan(35_000);
    },
  );

  test('is not swamped with calls when it is the only one absent', SLOW, () => {
    const cluster = warmFleet(200);
    split(cluster, 60);
    const slow = cluster.host(199);
    cluster.stall(slow, 20_000);
    cluster.run(10_000);
    const calls = record(cluster, 'call');
    heal(cluster);
    expect(calls.filter(({ to }) => to === slow).length).toBeLessThan(200);
  });
});
