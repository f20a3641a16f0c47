// Scenes in which a running cluster switches to a longer timing profile, such as from `lan` to
// `wan` (R1 in src/quorum/RULES.md). Leases get longer, and so does the wait before a host is
// declared failed. The danger is that hosts learn of the change at different times.

import { PROFILE_NAMES, PROFILES } from '../../../src/base/pure/timings.ts';
import { isMajorityLost } from '../world/disk.ts';
import type { Scene } from './scene.ts';
import { nameOf, range } from './simulation.ts';

const SWITCH_TO_WAN = { kind: 'profile', profile: 'wan' } as const;
const CHANGE_AT_MS = 11_000;
const HEALED_AT_MS = 36_000;
/**
 * A `wan` lease is three times as long as a `lan` lease, so we allow three times as long for
 * recovery as the scene `random-faults` does.
 */
const RECOVERY_TIMEOUT_MS = 42_000;

export const longerProfile: Scene = {
  name: 'longer-profile',
  story:
    'operators ask for longer and shorter profiles amid random faults; every invariant holds, and ' +
    'all hosts end up with the same profile',
  nodes: (seed) => 3 + (seed % 4),
  nodesMin: 3,
  untilMs: 82_000,
  failoverDelayUntilMs: HEALED_AT_MS,
  play(sim) {
    const { random, world, nodes } = sim;
    sim.startExistingCluster(nodes < 5 ? 3 : 5);
    world.links.capture(256, 7);
    const hostNames = world.hosts.map(({ name }) => name);
    for (const host of world.hosts) {
      host.requestLock({ lock: 'web' }).scheduleRandomActions(random, HEALED_AT_MS, hostNames);
    }

    const operator = random.below(nodes);
    // Sometimes add a voter along with the new profile, so that one decision may contain both. To
    // have a host to add, we first take away one host's vote. We do so early enough to leave the
    // required gap between two changes of the voters (R7).
    if (random.chance(0.5)) {
      const voter = nameOf(random.below(3));
      sim.command(CHANGE_AT_MS - PROFILES.lan.reconfigDelayMs - 500, operator, {
        kind: 'voters',
        remove: voter,
      });
      sim.command(CHANGE_AT_MS, operator, { kind: 'voters', add: voter });
    }
    sim.command(CHANGE_AT_MS, operator, SWITCH_TO_WAN);
    for (let atMs = CHANGE_AT_MS + 1000; atMs < HEALED_AT_MS; atMs += random.between(0, 2000)) {
      const profile = PROFILE_NAMES[random.below(PROFILE_NAMES.length)]!;
      sim.command(atMs, random.below(nodes), { kind: 'profile', profile });
    }

    // Inject faults on one or two hosts just as the change is decided. A decision takes
    // milliseconds, so random faults would hardly ever interrupt it.
    for (const host of random.sample(range(0, nodes), 1 + random.below(2))) {
      const startMs = CHANGE_AT_MS + random.between(-5, 40);
      const endMs = startMs + random.between(500, 20_000);
      const kind = (['isolate', 'pause', 'crash', 'power-loss'] as const)[random.below(4)]!;
      if (kind === 'isolate') sim.isolate(startMs, endMs, host);
      else sim.injectFault(startMs, endMs, { kind, host });
    }
    sim.injectRandomFaults(2000, HEALED_AT_MS);

    sim.expectFullRecovery(HEALED_AT_MS, RECOVERY_TIMEOUT_MS);
    sim.expectTrue(sim.untilMs - 1, 'all hosts use the longest profile that was decided', () => {
      const profiles = world.hosts
        .map(({ process }) => process?.node.timings.profile)
        .filter((profile) => profile !== undefined);
      return (
        profiles.every((profile) => profile === world.longestTimings.profile) ||
        isMajorityLost(world.hosts.map(({ disk }) => disk))
      );
    });
  },
};

const VOTERS = [0, 1, 2];
/** The index of the host with the slowest clock. It has no vote. */
const SLOW_HOST = 3;

export const longerProfileWorstCase: Scene = {
  name: 'longer-profile-worst-case',
  story:
    'the host with the slowest clock is cut off as the profile changes; its commands are always ' +
    'dead before it is declared failed',
  nodes: 4,
  untilMs: 30_000,
  play(sim) {
    const { world } = sim;
    world.isWorstCase = true;
    world.clockRateOf = (index) => (index === SLOW_HOST ? 0.99 : 1.01);
    sim.startExistingCluster(3, (index) => ({ hasVoterRole: index !== SLOW_HOST }));
    sim.command(CHANGE_AT_MS, 0, SWITCH_TO_WAN);
    const variants = [
      // The slow host can't send, but still learns of the change. That lengthens its current lease,
      // which the voters granted under the old profile.
      () =>
        sim.injectFault(CHANGE_AT_MS, sim.untilMs, {
          kind: 'one-way',
          from: [SLOW_HOST],
          to: VOTERS,
        }),
      // The slow host is cut off with the longer lease, and an operator tries to go back to `lan`.
      () => {
        sim.isolate(CHANGE_AT_MS + 2000, sim.untilMs, SLOW_HOST);
        sim.command(CHANGE_AT_MS + 2500, 0, { kind: 'profile', profile: 'lan' });
      },
      // The slow host never hears of the change.
      () => sim.isolate(CHANGE_AT_MS - 100, sim.untilMs, SLOW_HOST),
    ];
    variants[sim.seed % variants.length]!();
    sim.expectMemberState(CHANGE_AT_MS + PROFILES.wan.failMs + 4000, VOTERS, [SLOW_HOST], 'failed');
    sim.expectQuorate(sim.untilMs - 1, VOTERS);
  },
};
