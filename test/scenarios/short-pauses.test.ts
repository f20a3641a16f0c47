// Work can use the whole of its agent's lease, so a pause of just under two thirds of a lease stops
// nothing, whenever it begins (R4).
//
// @module-tag slow

import { describe, expect, test } from 'vitest';
import { heartbeatMs } from '../../src/base/pure/timings.ts';
import { Simulation } from '../simulator/scenes/index.ts';
import { World } from '../simulator/world/world.ts';

/** When each pause begins, in heartbeat intervals since the last heartbeat. */
const PHASES = [0.05, 0.01, 0.5, 0.97, 0.98, 0.99];

describe.each([
  ['lan', 1970],
  ['wan', 5970],
] as const)('with %s, a pause of %i ms', (profile, pauseMs) => {
  test.each(['host', 'agent'])('of the %s stops neither a command nor a program', (paused) => {
    const world = new World({ seed: 1, profile });
    world.clockRateOf = () => 1;
    world.drawTimerDelayMs = (random) => random.between(0, 1.5);
    const sim = new Simulation(world, 3, 600_000);
    const { leaseMs } = world.timings;
    const pass = (ms: number): void => {
      // The clock only advances to the last job, so give it one at the end.
      world.scheduler.schedule(ms, () => {});
      world.run(world.nowMs + ms);
      expect(world.violation).toBeNull();
    };

    sim.startExistingCluster(3);
    const host = sim.host(0);
    const work = { burstMs: 0, workMs: 1e9, onWork: () => {}, onInterrupted: () => {} };
    host.requestLock({ lock: 'command' });
    for (const overrun of ['report', 'kill'] as const) {
      host.startProgram(overrun, { ...work, overrun });
    }
    pass(4 * leaseMs);
    const places = () =>
      host.children.map(({ heldLock }) => heldLock).filter((place) => place !== null);
    const before = places();
    expect(before).toHaveLength(3);

    const leaseAgeMs = () =>
      leaseMs - host.process!.node.leaseRemainingMs(host.clock.nowMs(), host.clock.bootMs());
    for (const phase of PHASES) {
      for (let ms = 0; ms < leaseMs && leaseAgeMs() > 100; ms += 50) pass(50);
      pass(Math.max(0, phase * heartbeatMs(world.timings) - leaseAgeMs()));
      if (paused === 'host') host.stall();
      else host.pause();
      pass(pauseMs);
      if (paused === 'host') host.wake();
      else host.resume();
      pass(leaseMs / 2);
      expect(places(), `at phase ${phase}`).toEqual(before);
    }
  });
});
