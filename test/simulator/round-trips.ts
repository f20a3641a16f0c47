// Measures the network round-trip time that each timing profile tolerates, for the table in
// src/manual/partitions.md.
//
// Hosts keep their leases even on a network that is too slow to be useful, so we ask for more: no
// false alarms, and a failover that isn't much slower than on a LAN. A *false alarm* is a
// suspicion, a fence or a stopped command while all hosts are up.

import { assert } from '../../src/base/pure/assert.ts';
import { pauseLimitMs, type Timings } from '../../src/base/pure/timings.ts';
import { median } from './membership/figures.ts';
import { range, Simulation } from './scenes/simulation.ts';
import { World } from './world/world.ts';

const HOST_COUNT = 3;
/**
 * How many failovers we measure for each round-trip time. The profile `local` at 200 ms misses our
 * limit by only 4 %, and it takes this many trials to see that reliably.
 */
const TRIALS = 31;
const LAN_ROUND_TRIP_MS = 1;
const PACKET_LOSS_RATE = 0.01;
/** Each packet's delay differs from the mean by up to this fraction. */
const JITTER = 0.2;
/** A failover may take this many times as long as on a LAN. */
const SLOWDOWN_MAX = 1.4;

/**
 * Returns the longest tolerated round-trip time that we find by starting at two thirds of a lease,
 * and halving the time after each failure.
 */
export function toleratedRoundTripMs(timings: Timings): number {
  const lanFailoverMs = medianFailoverMs(timings, LAN_ROUND_TRIP_MS);
  assert(lanFailoverMs !== null, 'the profile works on a LAN');
  const isTolerated = (roundTripMs: number): boolean => {
    const medianMs = medianFailoverMs(timings, roundTripMs);
    return medianMs !== null && medianMs <= SLOWDOWN_MAX * lanFailoverMs;
  };
  let roundTripMs = pauseLimitMs(timings);
  while (roundTripMs > LAN_ROUND_TRIP_MS && !isTolerated(roundTripMs)) roundTripMs /= 2;
  return roundTripMs;
}

/** Returns the median failover time, or null if any trial times out or has a false alarm. */
function medianFailoverMs(timings: Timings, roundTripMs: number): number | null {
  const timesMs: number[] = [];
  for (const seed of range(0, TRIALS)) {
    const timeMs = measureFailoverMs(timings, roundTripMs, seed);
    if (timeMs === null) return null;
    timesMs.push(timeMs);
  }
  return median(timesMs);
}

/**
 * Runs one trial: new hosts form a cluster, one host runs a command under a lock, and that host
 * loses power. Returns the time until another host runs the command. Returns null if a stage times
 * out, or if there is a false alarm before the power loss.
 */
function measureFailoverMs(timings: Timings, roundTripMs: number, seed: number): number | null {
  const { profile, leaseMs } = timings;
  const oneWayMs = roundTripMs / 2;
  const latency = { fromMs: (1 - JITTER) * oneWayMs, toMs: (1 + JITTER) * oneWayMs };
  const world = new World({ seed, profile, latency, hasWorkloads: false, rules: 'few' });
  world.drawTimerDelayMs = (random) => random.between(0, 1.5);
  world.links.addFault({
    from: range(0, HOST_COUNT),
    to: range(0, HOST_COUNT),
    loss: PACKET_LOSS_RATE,
  });
  let hasFalseAlarm = false;
  world.watcher = {
    onEvent(_host, { type }) {
      if (type === 'member-suspect' || type === 'fenced') hasFalseAlarm = true;
    },
    traced(_host, kind) {
      if (kind === 'child-end') hasFalseAlarm = true;
    },
  };
  const happensWithin = (ms: number, condition: () => boolean): boolean => {
    world.run(world.nowMs + ms, condition);
    assert(world.violation === null, 'the simulation breaks no rule');
    return condition();
  };
  const findHolder = () => world.hosts.find(({ children }) => children.length > 0);

  const sim = new Simulation(world, HOST_COUNT, Number.POSITIVE_INFINITY);
  sim.addHosts();
  sim.startHosts(1000);
  if (!happensWithin(30 * leaseMs, () => world.hosts.every((host) => host.isQuorate))) return null;

  for (const host of world.hosts) host.requestLock({ lock: 'job' });
  if (happensWithin(leaseMs * sim.random.between(20, 21), () => hasFalseAlarm)) return null;

  const firstHolder = findHolder();
  if (firstHolder === undefined) return null;
  const failedAtMs = world.nowMs;
  firstHolder.losePower();
  const hasMoved = () => ![undefined, firstHolder].includes(findHolder());
  return happensWithin(10 * leaseMs, hasMoved) ? world.nowMs - failedAtMs : null;
}
