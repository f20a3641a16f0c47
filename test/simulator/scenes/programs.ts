// Programs that hold locks with the library, and are busy, blocked or hung (R4).
//
// The checkers see to it that no two of them work at once while they keep to assumption 1. A
// program without a guard that blocks for longer is promised less: it learns of a loss before its
// callback gets another turn.

import { drawFaults } from '../world/faults.ts';
import type { Host } from '../world/host.ts';
import type { Program } from '../world/program.ts';
import type { Scene } from './scene.ts';
import type { Simulation } from './simulation.ts';

const READY_MS = 4000;
const HEALED_MS = 28_000;
const RECOVERED_MS = 14_000;
/** Each lock has to be put to use within this time before the end. */
const IN_USE_MS = 8000;
const BURSTS_MS = [0, 100, 300, 600, 600, 600, 2000, 2000];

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
    sim.bootstrapped(Math.min(5, sim.nodes));
    world.links.capture(256, 5);
    const [shared, kept] = [new WatchedLock(sim, 'shared'), new WatchedLock(sim, 'kept')];
    for (const host of world.hosts) {
      disturb(sim, shared.addProgram(host, random.between(500, 2500)));
      disturb(sim, kept.addProgram(host, Number.POSITIVE_INFINITY));
      if (host.index < 2) hangWhileWaiting(sim, shared.addProgram(host, 500));
    }

    const faults = drawFaults(random, sim.nodes, { fromMs: READY_MS, toMs: HEALED_MS });
    // A guard sleeps along with its machine, and a burst resumes with it (assumption 1).
    for (const { startMs, endMs, action } of faults.filter((f) => f.action.kind !== 'suspend')) {
      sim.injectFault(startMs, endMs, action);
    }
    // Nobody else can tell a program that its agent has died or hung.
    const startMs = random.between(READY_MS, HEALED_MS - 10_000);
    const kind = random.chance(0.5) ? 'crash' : 'pause';
    sim.at(startMs, () =>
      sim.injectFault(startMs, startMs + 10_000, { kind, host: kept.lastHost }),
    );

    sim.recovered(HEALED_MS, RECOVERED_MS);
    for (const lock of [shared, kept]) {
      sim.expectTrue(sim.untilMs - 1, `the lock ${lock.name} is in use`, () => lock.isInUse);
    }
  },
};

/** Starts programs for one lock, and checks what they do with it. */
class WatchedLock {
  readonly name: string;
  /** The index of the host that last worked under the lock. */
  lastHost = 0;
  readonly #sim: Simulation;
  #newestToken = 0;
  #workedAtMs = 0;

  constructor(sim: Simulation, name: string) {
    this.#sim = sim;
    this.name = name;
  }

  get isInUse(): boolean {
    return this.#sim.world.nowMs - this.#workedAtMs <= IN_USE_MS;
  }

  addProgram(host: Host, workMs: number): Program {
    const { random, world } = this.#sim;
    const fail = (problem: string): void => world.fail('expectation', host.name, problem);
    return host.startProgram(this.name, {
      overrun: random.chance(0.35) ? 'kill' : 'report',
      burstMs: BURSTS_MS[random.below(BURSTS_MS.length)]!,
      workMs,
      onWork: (token) => {
        if (token < this.#newestToken) fail(`works on although ${this.name} has a newer holder`);
        this.#newestToken = token;
        this.#workedAtMs = world.nowMs;
        this.lastHost = host.index;
      },
      onInterrupted: (reason) => {
        if (world.nowMs > HEALED_MS + RECOVERED_MS) {
          fail(`loses ${this.name} although its agent is healthy: ${reason}`);
        }
      },
    });
  }
}

/** Blocks the program now and then. If it hangs for good, an operator kills it in the end. */
function disturb(sim: Simulation, program: Program): void {
  const { random } = sim;
  for (let count = random.below(4); count > 0; count--) {
    sim.at(random.between(READY_MS, HEALED_MS), () => program.block(8000 * random.unit() ** 2));
  }
  if (!random.chance(0.2)) return;
  sim.at(random.between(READY_MS, HEALED_MS), () => program.block(Number.POSITIVE_INFINITY));
  sim.at(HEALED_MS, () => program.kill());
}

/** Hangs the program right after it asks for the lock, or later in its wait. Nobody kills it. */
function hangWhileWaiting(sim: Simulation, program: Program): void {
  const fromMs = sim.random.between(READY_MS, HEALED_MS);
  const hang = (): void =>
    program.isWaiting ? program.block(Number.POSITIVE_INFINITY) : sim.at(sim.world.nowMs + 1, hang);
  sim.at(fromMs, hang);
}
