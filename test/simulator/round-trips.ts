// Measures the round trip that each profile suits, for the table in partitions.md.
//
// A cluster keeps its leases on a much slower network than it is useful on. So a round trip only
// counts as suitable if it causes no false alarm, and failover isn't much slower than on a LAN.

import { assert } from '../../src/base/pure/assert.ts';
import { pauseLimitMs, type Timings } from '../../src/base/pure/timings.ts';
import { median } from './membership/figures.ts';
import { range, Simulation } from './scenes/simulation.ts';
import { World } from './world/world.ts';

const HOSTS = 3;
/** With `local`, 200 ms misses the limit by only 4 %, which fewer trials can't tell from chance. */
const TRIALS = 31;
const LAN_ROUND_TRIP_MS = 1;
const LOSS = 0.01;
/** Each packet's delay is up to this far from the mean. */
const JITTER = 0.2;
const SLOWDOWN_MAX = 1.4;

/** Starts with a round trip that leaves no time to renew a lease, and halves it until it suits. */
export function suitedRoundTripMs(timings: Timings): number {
  const onLanMs = typicalFailoverMs(timings, LAN_ROUND_TRIP_MS);
  assert(onLanMs !== null, 'the profile works on a LAN');
  const suits = (roundTripMs: number): boolean => {
    const typicalMs = typicalFailoverMs(timings, roundTripMs);
    return typicalMs !== null && typicalMs <= SLOWDOWN_MAX * onLanMs;
  };
  let roundTripMs = pauseLimitMs(timings);
  while (roundTripMs > LAN_ROUND_TRIP_MS && !suits(roundTripMs)) roundTripMs /= 2;
  return roundTripMs;
}

/** Returns null if any trial goes wrong. */
function typicalFailoverMs(timings: Timings, roundTripMs: number): number | null {
  const timesMs: number[] = [];
  for (const seed of range(0, TRIALS)) {
    const timeMs = failoverMs(timings, roundTripMs, seed);
    if (timeMs === null) return null;
    timesMs.push(timeMs);
  }
  return median(timesMs);
}

/**
 * New hosts form a cluster and run a command under a lock, until its host loses power. Returns how
 * long another takes to run it, or null if a step fails or there was a false alarm before.
 */
function failoverMs(timings: Timings, roundTripMs: number, seed: number): number | null {
  const { profile, leaseMs } = timings;
  const oneWayMs = roundTripMs / 2;
  const latency = { fromMs: (1 - JITTER) * oneWayMs, toMs: (1 + JITTER) * oneWayMs };
  const world = new World({ seed, profile, latency, hasWorkloads: false, rules: 'few' });
  world.lateMs = (random) => random.between(0, 1.5);
  world.links.add({ from: range(0, HOSTS), to: range(0, HOSTS), loss: LOSS });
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
  const holder = () => world.hosts.find(({ children }) => children.length > 0);

  const sim = new Simulation(world, HOSTS, Number.POSITIVE_INFINITY);
  sim.addHosts();
  sim.startHosts(1000);
  if (!happensWithin(30 * leaseMs, () => world.hosts.every((host) => host.isQuorate))) return null;

  for (const host of world.hosts) host.requestLock({ lock: 'job' });
  if (happensWithin(leaseMs * sim.random.between(20, 21), () => hasFalseAlarm)) return null;

  const first = holder();
  if (first === undefined) return null;
  const failedAtMs = world.nowMs;
  first.losePower();
  const hasMoved = () => ![undefined, first].includes(holder());
  return happensWithin(10 * leaseMs, hasMoved) ? world.nowMs - failedAtMs : null;
}
