// Tests the *failover delay* (R13 in src/quorum/RULES.md), which an operator adds to every lease to
// ride out network outages. The voters then wait that much longer before they declare a host
// failed. To *withdraw* the delay is to set it back to zero.

import type { LinkFault } from '../world/network.ts';
import type { Scene } from './scene.ts';
import { range, type Simulation } from './simulation.ts';

/** The delays to draw from. Zero is listed twice, so that it is drawn more often. */
const FAILOVER_DELAYS_MS = [0, 0, 1500, 6000, 20_000];
/** The longest gap between two changes of the delay. Long scenes scale it up. */
const CHANGE_GAP_MS_MAX = 8000;

/**
 * Returns a variant of the scene in which operators keep changing the failover delay at random.
 * Every invariant still applies. The scene's own expectations are ignored, except that the cluster
 * must still recover, or its member lists agree, after the last fault.
 */
export function withRandomFailoverDelay(scene: Scene): Scene {
  return {
    ...scene,
    name: `${scene.name}+failover-delay`,
    play(sim) {
      const { world, untilMs } = sim;
      // The label `patience` seeds the random numbers. Changing it would change every run, and
      // ../mutants.ts relies on particular runs to expose its bugs.
      const random = world.randomFor('patience');
      // Draw the longest delay of this run, skipping the two zeros.
      const longestMs = FAILOVER_DELAYS_MS[2 + random.below(3)]!;
      world.randomFailoverDelayMs = longestMs;
      scene.play(sim);
      const scaledGapMsMax = Math.max(CHANGE_GAP_MS_MAX, untilMs / 40);
      for (
        let atMs = random.between(1500, 4000);
        atMs < (scene.failoverDelayUntilMs ?? 0.6 * untilMs);
        atMs += random.between(0, scaledGapMsMax)
      ) {
        const ms = random.chance(0.5)
          ? longestMs
          : Math.min(longestMs, FAILOVER_DELAYS_MS[random.below(FAILOVER_DELAYS_MS.length)]!);
        const forMs = random.chance(0.3) ? Math.round(random.between(1000, scaledGapMsMax)) : null;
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

const DELAY_SET_AT_MS = 8000;
const FAULT_AT_MS = 12_000;
const VOTERS = [0, 1, 2];
/** The index of the host with the slowest clock. It has no vote. */
const SLOW_HOST = 3;

export const failoverDelayWorstCase: Scene = {
  name: 'failover-delay-worst-case',
  story:
    'the host with the slowest clock is cut off during a long failover delay, which is then ' +
    'withdrawn; its commands are always dead before it is declared failed',
  nodes: 4,
  untilMs: 160_000,
  play(sim) {
    const { world, random } = sim;
    world.isWorstCase = true;
    world.clockRateOf = (index) => (index === SLOW_HOST ? 0.99 : 1.01);
    sim.startExistingCluster(3, (index) => ({ hasVoterRole: index !== SLOW_HOST }));
    setFailoverDelay(sim, DELAY_SET_AT_MS, 120_000);
    const cutOff = (): void =>
      sim.injectFault(FAULT_AT_MS, sim.untilMs, {
        kind: 'partition',
        side: [SLOW_HOST],
        otherSide: VOTERS,
      });
    const knowsOfWithdrawal = (): boolean => {
      const { process, clock } = sim.host(SLOW_HOST);
      return process?.node.failoverDelay(clock.nowMs(), clock.bootMs())?.ms === 0;
    };
    const variants = [
      // The slow host is cut off, and the delay stays in force.
      cutOff,
      // The slow host never hears that the delay was withdrawn.
      () => {
        cutOff();
        setFailoverDelay(sim, 20_000, 0);
      },
      // From 12 s on, the slow host's requests to renew its lease are lost, but its gossip gets
      // through. At 20 s the delay is withdrawn, so the host loses its lease, and its gossip tells
      // the voters that it knows. They have had no request for 8 s by then, but must still give the
      // host time to stop its commands.
      () => {
        const onlyGossip: LinkFault = { from: [SLOW_HOST], to: VOTERS, loss: 1, spares: 'gossip' };
        sim.at(FAULT_AT_MS, () => world.links.addFault(onlyGossip));
        setFailoverDelay(sim, 20_000, 0);
        // Keep the leader busy with lock requests, so that it often looks for something to propose.
        // An idle leader looks only once a second. That would give the commands time to stop, and
        // hide a bug that declares the host failed too early.
        for (let atMs = 20_100; atMs < 21_000; atMs += 100) {
          sim.at(atMs, () => sim.host(0).requestLock({ lock: `busy-${atMs}` }));
        }
      },
      // The slow host learns of the withdrawal, and its agent hangs soon after. Any commands that
      // still run then stop only at their own deadlines.
      () => {
        setFailoverDelay(sim, 20_000, 0);
        sim.when(20_000, knowsOfWithdrawal, () =>
          sim.at(world.nowMs + random.between(0, 1200), () => sim.host(SLOW_HOST).pause()),
        );
      },
      // The slow host hears that the delay was set, but the voters never find out that it did.
      () =>
        sim.injectFault(DELAY_SET_AT_MS, sim.untilMs, {
          kind: 'one-way',
          from: [SLOW_HOST],
          to: VOTERS,
        }),
      // A voter is paused from 12 s to 20 s. It must be acknowledging leases again before the slow
      // host is cut off at 30 s.
      () => {
        sim.injectFault(FAULT_AT_MS, 20_000, { kind: 'pause', host: 1 });
        sim.injectFault(30_000, sim.untilMs, {
          kind: 'partition',
          side: [SLOW_HOST],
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
    variants[sim.seed % variants.length]!();
    sim.expectQuorate(sim.untilMs - 1, range(0, SLOW_HOST));
  },
};

function setFailoverDelay(sim: Simulation, atMs: number, ms: number): void {
  sim.injectFault(atMs, atMs, { kind: 'failover-delay', host: 0, ms, forMs: null });
}
