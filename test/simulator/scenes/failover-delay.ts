// Scenes with a failover delay (R13): random changes of it in any other scene, and the worst cases of its rules.

import type { Scene } from './scene.ts';
import { range, type Simulation } from './simulation.ts';

const FAILOVER_DELAYS_MS = [0, 0, 1500, 6000, 20_000];
const EVERY_MS = 8000;

/** All invariants hold. What the scene itself expects is not checked, except that all members recover in the end. */
export function withRandomFailoverDelay(scene: Scene): Scene {
  return {
    ...scene,
    name: `${scene.name}+failover-delay`,
    play(sim) {
      const { world, untilMs } = sim;
      // The label seeds this stream, so renaming it would change every known seed.
      const random = world.chance('patience');
      const longestMs = FAILOVER_DELAYS_MS[2 + random.below(3)]!;
      world.randomFailoverDelayMs = longestMs;
      scene.play(sim);
      const everyMs = Math.max(EVERY_MS, untilMs / 40);
      for (
        let atMs = random.between(1500, 4000);
        atMs < (scene.failoverDelayUntilMs ?? 0.6 * untilMs);
        atMs += random.between(0, everyMs)
      ) {
        const ms = random.chance(0.5)
          ? longestMs
          : Math.min(longestMs, FAILOVER_DELAYS_MS[random.below(FAILOVER_DELAYS_MS.length)]!);
        const forMs = random.chance(0.3) ? Math.round(random.between(1000, everyMs)) : null;
        sim.injectFault(atMs, atMs, {
          kind: 'failover-delay',
          host: random.below(world.hosts.length),
          ms,
          forMs,
        });
      }
    },
  };
}

const SET_MS = 8000;
const CUT_MS = 12_000;
const VOTERS = [0, 1, 2];
const SLOW = 3;

export const failoverDelayWorstCase: Scene = {
  name: 'failover-delay-worst-case',
  story:
    'the host with the slowest clock is cut off during a long failover delay, which is then withdrawn, and its commands end as late as allowed: always before it is declared failed',
  nodes: 4,
  untilMs: 160_000,
  play(sim) {
    const { world, random } = sim;
    world.isWorst = true;
    world.rateOf = (index) => (index === SLOW ? 0.99 : 1.01);
    sim.bootstrapped(3, (index) => ({ canVote: index !== SLOW }));
    set(sim, SET_MS, 120_000);
    const cutOff = (): void =>
      sim.injectFault(CUT_MS, sim.untilMs, { kind: 'partition', side: [SLOW], otherSide: VOTERS });
    const knows = (): boolean => {
      const { process, clock } = sim.host(SLOW);
      return process?.node.failoverDelay(clock.nowMs(), clock.bootMs())?.ms === 0;
    };
    const stories = [
      cutOff,
      // It never hears that the failover delay is over.
      () => {
        cutOff();
        set(sim, 20_000, 0);
      },
      // It hears that, and stops its commands. The voters learn that it knows, and have not supported it for a long time.
      () => {
        for (
          let atMs = CUT_MS;
          atMs < sim.untilMs - 20_000;
          atMs += random.between(14_000, 15_000)
        ) {
          const shortMs = atMs + 6000;
          sim.at(atMs, () =>
            sim.when(shortMs, knows, sim.begin({ kind: 'one-way', from: [SLOW], to: VOTERS })),
          );
          set(sim, shortMs, 0);
          set(sim, atMs + 12_000, 120_000);
        }
      },
      // It says that it knows, and then its agent hangs. Its commands only have their own deadlines.
      () => {
        set(sim, 20_000, 0);
        sim.when(20_000, knows, () =>
          sim.at(world.nowMs + random.between(0, 1200), () => sim.host(SLOW).pause()),
        );
      },
      // It hears of the failover delay, and the voters never learn that.
      () => sim.injectFault(SET_MS, sim.untilMs, { kind: 'one-way', from: [SLOW], to: VOTERS }),
      // A voter is paused, and must vote again afterwards.
      () => {
        sim.injectFault(CUT_MS, 20_000, { kind: 'pause', host: 1 });
        sim.injectFault(30_000, sim.untilMs, {
          kind: 'partition',
          side: [SLOW],
          otherSide: VOTERS,
        });
        sim.expect(29_000, 'all voters acknowledge', () => {
          const { process, clock } = sim.host(0);
          return process?.node.quorum(clock.nowMs(), clock.bootMs())?.acking === 3
            ? null
            : 'one does not';
        });
      },
    ];
    stories[sim.seed % stories.length]!();
    sim.expectQuorate(sim.untilMs - 1, range(0, SLOW));
  },
};

function set(sim: Simulation, atMs: number, ms: number): void {
  sim.injectFault(atMs, atMs, { kind: 'failover-delay', host: 0, ms, forMs: null });
}
