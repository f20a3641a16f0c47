// A scene with busy, blocked or hung programs that hold locks through the library (R4 in
// quorum/RULES.md). A *burst* is a computation that blocks a program's event loop. A *guard* is a
// process that kills a program whose work outlasts its lease (`overrun: 'kill'`).
//
// The checkers verify that no two programs work under one lock at once, provided that work can be
// stopped in time (assumption 1). A program without a guard breaks that assumption if it blocks for
// too long. We then only require that the program learns of a lost lock before its callback
// continues.

import { isMajorityLost } from '../world/disk.ts';
import { drawFaults } from '../world/faults.ts';
import type { Host } from '../world/host.ts';
import type { Program } from '../world/program.ts';
import type { Scene } from './scene.ts';
import type { Simulation } from './simulation.ts';

const FAULTS_FROM_MS = 4000;
const HEALED_AT_MS = 28_000;
const RECOVERY_TIMEOUT_MS = 14_000;
/** A lock counts as in use if a program has worked under it this recently. */
const IN_USE_WITHIN_MS = 8000;
/** The burst lengths to draw from. Without a guard, assumption 1 allows 600 ms at most. */
const BURST_LENGTHS_MS = [0, 100, 300, 600, 600, 600, 2000, 2000];

export const programs: Scene = {
  name: 'programs',
  story:
    'programs that hold locks work in bursts, block, hang, and hang while they wait, amid random ' +
    'faults; none works on after a loss, and afterward the busy ones keep their locks',
  nodes: (seed) => 3 + (seed % 3),
  nodesMin: 3,
  untilMs: 64_000,
  play(sim) {
    const { random, world } = sim;
    sim.startExistingCluster(Math.min(5, sim.nodes));
    world.links.capture(256, 5);
    // Programs take turns with the lock `shared`, but never release `kept` voluntarily.
    const [shared, kept] = [new WatchedLock(sim, 'shared'), new WatchedLock(sim, 'kept')];
    for (const host of world.hosts) {
      blockAtRandom(sim, shared.addProgram(host, random.between(500, 2500)));
      blockAtRandom(sim, kept.addProgram(host, Number.POSITIVE_INFINITY));
      if (host.index < 2) hangWhileWaiting(sim, shared.addProgram(host, 500));
    }

    const faults = drawFaults(random, sim.nodes, { fromMs: FAULTS_FROM_MS, toMs: HEALED_AT_MS });
    // Leave out suspends, which break assumption 1. The guard sleeps with its machine, and can't
    // keep the program from resuming its burst on wake-up.
    for (const { startMs, endMs, action } of faults.filter((f) => f.action.kind !== 'suspend')) {
      sim.injectFault(startMs, endMs, action);
    }
    // Crash or pause the agent on the host that last worked under `kept`. The program gets no
    // warning, and has to notice by itself.
    const startMs = random.between(FAULTS_FROM_MS, HEALED_AT_MS - 10_000);
    const kind = random.chance(0.5) ? 'crash' : 'pause';
    sim.at(startMs, () =>
      sim.injectFault(startMs, startMs + 10_000, { kind, host: kept.lastWorkingHost }),
    );

    sim.expectRecovery(HEALED_AT_MS, RECOVERY_TIMEOUT_MS);
    for (const lock of [shared, kept]) {
      sim.expectTrue(
        sim.untilMs - 1,
        `the lock ${lock.name} is in use`,
        () => lock.isInUse || isMajorityLost(world.hosts.map(({ disk }) => disk)),
      );
    }
  },
};

/** Starts programs for one lock, and checks what they do with it. */
class WatchedLock {
  readonly name: string;
  /** The index of the host that last worked under the lock. */
  lastWorkingHost = 0;
  readonly #sim: Simulation;
  #newestToken = 0;
  #workedAtMs = 0;

  constructor(sim: Simulation, name: string) {
    this.#sim = sim;
    this.name = name;
  }

  get isInUse(): boolean {
    return this.#sim.world.nowMs - this.#workedAtMs <= IN_USE_WITHIN_MS;
  }

  /**
   * Starts a program that works for `workMs` each time it gets the lock. The scene fails if the
   * program keeps working after a newer holder has begun. It also fails if the program loses the
   * lock after the deadline for recovery.
   */
  addProgram(host: Host, workMs: number): Program {
    const { random, world } = this.#sim;
    const fail = (problem: string): void => world.fail('expectation', host.name, problem);
    return host.startProgram(this.name, {
      overrun: random.chance(0.35) ? 'kill' : 'report',
      burstMs: BURST_LENGTHS_MS[random.below(BURST_LENGTHS_MS.length)]!,
      workMs,
      onWork: (token) => {
        if (token < this.#newestToken) fail(`works on although ${this.name} has a newer holder`);
        this.#newestToken = token;
        this.#workedAtMs = world.nowMs;
        this.lastWorkingHost = host.index;
      },
      onInterrupted: (reason) => {
        if (world.nowMs > HEALED_AT_MS + RECOVERY_TIMEOUT_MS) {
          fail(`loses ${this.name} although its agent is healthy: ${reason}`);
        }
      },
    });
  }
}

/**
 * Blocks the program at up to three random times, and sometimes hangs it for good. An operator
 * kills a hung program when the faults end.
 */
function blockAtRandom(sim: Simulation, program: Program): void {
  const { random } = sim;
  for (let count = random.below(4); count > 0; count--) {
    sim.at(random.between(FAULTS_FROM_MS, HEALED_AT_MS), () =>
      program.block(8000 * random.unit() ** 2),
    );
  }
  if (!random.chance(0.2)) return;
  sim.at(random.between(FAULTS_FROM_MS, HEALED_AT_MS), () =>
    program.block(Number.POSITIVE_INFINITY),
  );
  sim.at(HEALED_AT_MS, () => program.kill());
}

/**
 * Picks a random time, and hangs the program when it next waits for the lock. No operator kills it
 * afterward.
 */
function hangWhileWaiting(sim: Simulation, program: Program): void {
  const fromMs = sim.random.between(FAULTS_FROM_MS, HEALED_AT_MS);
  const hang = (): void =>
    program.isWaiting ? program.block(Number.POSITIVE_INFINITY) : sim.at(sim.world.nowMs + 1, hang);
  sim.at(fromMs, hang);
}
