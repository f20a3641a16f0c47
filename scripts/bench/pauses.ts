// Prints the table in partitions.md that says how sensitive each profile is. The figures come from
// the simulator, so they are the same on any machine.

import { assert } from '../../src/base/pure/assert.ts';
import { Random } from '../../src/base/pure/random.ts';
import { heartbeatMs, PROFILES, pauseLimitMs, type Timings } from '../../src/base/pure/timings.ts';
import { GossipCluster } from '../../test/simulator/membership/cluster.ts';
import { measurePauseUntilSuspectMs, median } from '../../test/simulator/membership/figures.ts';
import { toleratedRoundTripMs } from '../../test/simulator/round-trips.ts';
import { range, Simulation } from '../../test/simulator/scenes/simulation.ts';
import type { Host } from '../../test/simulator/world/host.ts';
import { World } from '../../test/simulator/world/world.ts';
import { rounded } from './say.ts';

const HOSTS = 3;
const TRIALS = { survival: 100, suspicion: 41, failover: 9 };
/** The pauses that we try are this many to a lease, which is 0.05 s apart with `lan`. */
const STEPS_PER_LEASE = 60;

const HEADER = `\
| Profile | Round trip up to | Heartbeat interval | Work survives a pause of | Suspect after a pause of | Failover time |
|---|---|---|---|---|---|
`;

export function simulatedPauses(): void {
  process.stdout.write(HEADER);
  for (const timings of Object.values(PROFILES)) {
    const suspectMs = range(0, TRIALS.suspicion).map((seed) => suspicionMs(timings, seed));
    const cells = [
      `\`${timings.profile}\``,
      `${toleratedRoundTripMs(timings)} ms`,
      seconds(heartbeatMs(timings)),
      `${rounded(longestSurvivedMs(timings) / 1000)} s`,
      `${seconds(Math.min(...suspectMs))}, typically ${seconds(median(suspectMs))}`,
      seconds(median(range(0, TRIALS.failover).map((seed) => failoverMs(timings, seed)))),
    ];
    process.stdout.write(`| ${cells.join(' | ')} |\n`);
  }
}

function seconds(ms: number): string {
  return `${Math.round(ms / 100) / 10} s`;
}

/** Each trial has a new cluster, because agents give a host more time once it has been slow. */
function suspicionMs({ profile, leaseMs }: Timings, seed: number): number {
  const cluster = new GossipCluster(HOSTS, { seed, profile });
  cluster.run(leaseMs * cluster.random.between(10, 11));
  return measurePauseUntilSuspectMs(cluster);
}

/** The longest pause of its host that stops `quorate run` in none of the trials. */
function longestSurvivedMs(timings: Timings): number {
  let pauseMs = pauseLimitMs(timings);
  while (pauseMs > 0 && !alwaysSurvives(timings, pauseMs)) {
    pauseMs -= timings.leaseMs / STEPS_PER_LEASE;
  }
  return pauseMs;
}

function alwaysSurvives(timings: Timings, pauseMs: number): boolean {
  const { holder, seen, pass } = clusterAtWork(timings, 1);
  const random = new Random(1);
  for (let trial = 0; trial < TRIALS.survival && !seen.hasStopped; trial++) {
    holder.stall();
    pass(pauseMs);
    holder.wake();
    pass(heartbeatMs(timings) * random.between(1.5, 2.5));
  }
  return !seen.hasStopped;
}

/** From a power failure until the command runs on another host. */
function failoverMs(timings: Timings, seed: number): number {
  const { holder, seen, pass, readyAtMs } = clusterAtWork(timings, seed);
  holder.losePower();
  pass(1.5 * timings.failMs);
  assert(seen.startedAtMs > readyAtMs, 'another host takes over');
  return seen.startedAtMs - readyAtMs;
}

interface ClusterAtWork {
  readonly holder: Host;
  readonly readyAtMs: number;
  /** What has happened to the command, on any host. */
  readonly seen: { readonly startedAtMs: number; readonly hasStopped: boolean };
  pass(ms: number): void;
}

/** Healthy voters that all want to run a command under the same lock, at a random moment. */
function clusterAtWork({ profile, leaseMs }: Timings, seed: number): ClusterAtWork {
  const world = new World({ seed, profile, hasWorkloads: false, rules: 'few', pollMs: 1000 });
  // The checkers would take much of the time.
  world.stepped = () => {};
  world.ignoreSigtermProbability = 0;
  world.clockRateOf = () => 1;
  world.drawTimerDelayMs = (random) => random.between(0, 1.5);
  const seen = { startedAtMs: 0, hasStopped: false };
  world.watcher = {
    traced(_, kind) {
      if (kind === 'child-start') seen.startedAtMs = world.nowMs;
      if (kind === 'child-end') seen.hasStopped = true;
    },
  };
  const sim = new Simulation(world, HOSTS, Number.POSITIVE_INFINITY);
  const pass = (ms: number): void => {
    // The world's clock only moves from one event to the next.
    sim.at(world.nowMs + ms, () => {});
    world.run(world.nowMs + ms);
    assert(world.violation === null, 'the simulation breaks no rule');
  };

  sim.startExistingCluster(HOSTS, () => ({ seeds: [] }));
  pass(1000 + leaseMs * sim.random.between(0.5, 1));
  for (const host of world.hosts) host.requestLock({ lock: 'job' });
  pass(leaseMs * sim.random.between(1, 2));
  const holder = world.hosts.find(({ children }) => children.length > 0);
  assert(holder !== undefined && !seen.hasStopped, 'the command is running');
  return { holder, readyAtMs: world.nowMs, seen, pass };
}
