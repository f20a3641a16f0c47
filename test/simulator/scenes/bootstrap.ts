// Scenes in which clusters are created, lost and recovered (R11 in src/quorum/RULES.md). At the
// end, only one cluster may be working, except in `drill`.
//
// With `recover`, an operator lets a minority continue as a new cluster after the majority is lost
// for good. Several scenes misuse it on purpose: the "lost" hosts come back. Two clusters may then
// hold the same lock for a while, which the checkers allow if the scene sets
// `world.brokenAssumption`.

import type { Host } from '../world/host.ts';
import { seedOf } from '../world/world.ts';
import type { Scene } from './scene.ts';
import { nameOf, range, type Simulation } from './simulation.ts';

export const bootstrap: Scene = {
  name: 'bootstrap',
  story:
    'identically configured hosts start up, and some are wiped before, after or while cut off ' +
    'from the cluster; they end up in one cluster',
  nodes: null,
  nodesMin: 3,
  untilMs: 300_000,
  play(sim) {
    const { random, world } = sim;
    const seeds = range(0, random.chance(0.5) ? sim.nodes : 3).map(nameOf);
    sim.addHosts(() => ({ seeds: seeds.map(seedOf) }));
    const startSpreadMs = [0, 500, 2000, 20_000][random.below(4)]!;
    for (const host of world.hosts) {
      host.requestLock({ lock: 'web' });
      sim.at(random.between(0, startSpreadMs), () => startIfDown(host));
    }
    if (random.chance(0.5)) replaceDisks(sim, random.between(1000, 20_000), [random.below(3)]);
    expectOneCluster(sim, 90_000);

    // Pick the hosts that lose their disks at 140 s. They may leave or be cut off first. We pick
    // fewer than half of the voters, so that the cluster keeps its majority.
    const wiped = range(0, 1 + random.below(Math.ceil(Math.min(7, sim.nodes) / 2) - 1));
    const outage = (['crash', 'leave', 'cut'] as const)[random.below(3)]!;
    if (outage === 'leave') {
      for (const index of wiped) sim.command(100_000 + index * 8000, index, { kind: 'leave' });
    }
    if (outage === 'cut') {
      sim.injectFault(130_000, 200_000, {
        kind: 'partition',
        side: wiped,
        otherSide: range(wiped.length, sim.nodes),
      });
    }
    // If all the seeds (the hosts that everybody is told to join) are wiped and can't reach the old
    // cluster, they create a new one.
    if (outage === 'cut' && wiped.length === seeds.length) {
      world.brokenAssumption = 'one-key-one-cluster';
    }
    replaceDisks(sim, 140_000, wiped);
    expectOneCluster(sim, sim.untilMs - 1);
  },
};

const OUTAGE_AT_MS = 30_000;
const HEALED_AT_MS = 130_000;

export const recovering: Scene = {
  name: 'recovering',
  story:
    'operators run recover on one or both sides of a partition, or while the other hosts are ' +
    'merely off; the clusters merge soon after they meet',
  nodes: null,
  nodesMin: 3,
  untilMs: 200_000,
  play(sim) {
    const { random, world } = sim;
    world.brokenAssumption = 'recover-is-told-the-truth';
    sim.startExistingCluster(Math.min(7, sim.nodes));
    for (const host of world.hosts) {
      host.requestLock({ lock: 'web' });
      host.restartsAfterCleanExit = true;
    }
    const recoveringSide = range(0, 1 + random.below(Math.floor(sim.nodes / 2)));
    const others = range(recoveringSide.length, sim.nodes);
    const areOthersOff = random.chance(0.3);
    // The other hosts are shut down cleanly, lose power, or keep running behind a partition.
    if (areOthersOff && random.chance(0.5)) {
      for (const index of others) {
        switchOff(sim, OUTAGE_AT_MS + random.between(0, 3000), HEALED_AT_MS, sim.host(index));
      }
    } else if (areOthersOff) {
      for (const index of others) {
        sim.injectFault(OUTAGE_AT_MS, HEALED_AT_MS, { kind: 'power-loss', host: index });
      }
    } else {
      sim.injectFault(OUTAGE_AT_MS, HEALED_AT_MS, {
        kind: 'partition',
        side: recoveringSide,
        otherSide: others,
      });
    }
    runRecover(
      sim,
      OUTAGE_AT_MS + random.between(20_000, 30_000),
      sim.host(random.below(recoveringSide.length)),
    );
    // After an even split, neither side has a majority, so an operator recovers the other one too.
    const isEvenSplit = recoveringSide.length * 2 === sim.nodes;
    if (isEvenSplit && !areOthersOff) {
      runRecover(
        sim,
        OUTAGE_AT_MS + random.between(20_000, 30_000),
        sim.host(recoveringSide.length),
      );
    }
    expectOneCluster(sim, HEALED_AT_MS + 40_000);
  },
};

export const lostHostsReturn: Scene = {
  name: 'lost-hosts-return',
  story:
    'one host recovers without the other two, which return and carry on while it is off; when ' +
    'it comes back they join it, and it runs nothing until then',
  nodes: 3,
  untilMs: 150_000,
  play(sim) {
    const { random, world } = sim;
    world.brokenAssumption = 'recover-is-told-the-truth';
    sim.startExistingCluster(3);
    for (const host of world.hosts) {
      host.requestLock({ lock: 'web' });
      host.restartsAfterCleanExit = true;
    }
    const survivor = sim.host(0);
    for (const index of [1, 2]) switchOff(sim, 20_000, 70_000, sim.host(index));
    runRecover(sim, 40_000, survivor);
    switchOff(sim, 60_000, 80_000 + random.between(0, 10_000), survivor);
    expectOneCluster(sim, 130_000);
  },
};

export const lostHostsReturnEarly: Scene = {
  name: 'lost-hosts-return-early',
  story:
    'two lost hosts return while the recovered one still waits out the failover delay, and then ' +
    'lose touch with it; they run nothing until they have joined it',
  nodes: 3,
  untilMs: 150_000,
  play(sim) {
    const { random, world } = sim;
    sim.startExistingCluster(3);
    for (const host of world.hosts) {
      host.requestLock({ lock: 'web' });
      host.restartsAfterCleanExit = true;
    }
    sim.injectFault(10_000, 10_000, { kind: 'failover-delay', host: 1, ms: 20_000, forMs: null });
    const returnAtMs = 62_000 + random.between(0, 10_000);
    for (const index of [1, 2]) switchOff(sim, 20_000, returnAtMs, sim.host(index));
    runRecover(sim, 60_000, sim.host(0));
    const partitionAtMs = returnAtMs + random.between(2500, 4500);
    sim.injectFault(partitionAtMs, 110_000, { kind: 'partition', side: [0], otherSide: [1, 2] });
    expectOneCluster(sim, 145_000);
  },
};

export const twoFounders: Scene = {
  name: 'two-founders',
  story:
    'two of four new hosts bootstrap at once without hearing each other, and each then reaches ' +
    'only one other host; at most one pair becomes quorate',
  nodes: 4,
  untilMs: 60_000,
  play(sim) {
    const { random, world } = sim;
    sim.addHosts();
    for (const host of world.hosts) sim.at(random.between(0, 50), () => host.start());
    sim.injectFault(0, 20_000, { kind: 'partition', side: [0], otherSide: [1] });
    sim.injectFault(random.between(500, 800), 20_000, {
      kind: 'partition',
      side: [0, 2],
      otherSide: [1, 3],
    });
    for (const atMs of [2000, 5000, 10_000, 19_000]) {
      sim.expect(atMs, 'at most one cluster has begun', () => {
        const quorateClusters = new Set(
          world.hosts
            .filter((host) => host.isQuorate)
            .map(({ process }) => process?.node.clusterId),
        );
        return quorateClusters.size <= 1 ? null : `${quorateClusters.size} have`;
      });
    }
    expectOneCluster(sim, 50_000);
  },
};

export const drill: Scene = {
  name: 'drill',
  story:
    'a copy of a member is recovered on a test network and gains a new host, and then both ' +
    'reach the real cluster; none of its members is fenced',
  nodes: 5,
  untilMs: 150_000,
  play(sim) {
    const { world } = sim;
    world.brokenAssumption = 'recover-is-told-the-truth';
    sim.startExistingCluster(3, (index) => (index < 3 ? {} : { seeds: [] }));
    const original = sim.host(1);
    const copy = sim.host(3);
    const newHost = sim.host(4);
    const members = range(0, 3);
    sim.injectFault(0, 90_000, {
      kind: 'partition',
      side: [copy.index, newHost.index],
      otherSide: members,
    });
    sim.at(20_000, () => {
      for (const host of [copy, newHost]) {
        host.losePower();
        host.wipe();
      }
    });
    sim.at(30_000, () => {
      copy.disk.restore(original.disk.durable!);
      copy.launch = { ...original.launch };
      for (const host of [original, copy]) {
        host.hasCopiedState = true;
        host.mayHaveNameClash = true;
      }
      copy.start();
    });
    runRecover(sim, 60_000, copy);
    sim.at(70_000, () => {
      newHost.launch = { ...newHost.launch, seeds: [seedOf(copy.name)] };
      newHost.start();
    });
    sim.expectTrue(
      89_000,
      'the test network has a cluster of its own',
      () => copy.isQuorate && newHost.isQuorate,
    );
    sim.at(90_000, () =>
      world.expectOfEvents(
        'no member is fenced',
        (host, { type }) => type !== 'fenced' || !members.includes(host.index),
      ),
    );
    sim.expectQuorate(140_000, members);
    sim.expectTrue(140_000, 'the members are in their old cluster', () =>
      members.every(
        (index) => sim.host(index).process?.node.clusterId === world.preexistingClusterId,
      ),
    );
  },
};

export const failoverDelayClusters: Scene = {
  name: 'failover-delay-clusters',
  story:
    'a recovered host meets its old cluster, where a member is living off its failover delay; ' +
    'the two never run at the same time',
  nodes: 4,
  untilMs: 150_000,
  play(sim) {
    const recoveredHost = 0;
    const member = 3;
    const returnAtMs = 80_000;
    sim.world.brokenAssumption = 'recover-is-told-the-truth';
    sim.startExistingCluster(3, (index) => ({ hasVoterRole: index !== member }));
    for (const host of sim.world.hosts) host.restartsAfterCleanExit = true;
    for (const index of range(1, 4)) switchOff(sim, 10_000, 50_000, sim.host(index));
    runRecover(sim, 30_000, sim.host(recoveredHost));
    switchOff(sim, 45_000, returnAtMs, sim.host(recoveredHost));
    sim.injectFault(70_000, 70_000, { kind: 'failover-delay', host: 1, ms: 40_000, forMs: null });
    // Isolates a host four seconds after the recovered host starts. That is just before the
    // recovered cluster has a majority again, which takes 4.5 s (T_fail in RULES.md).
    const isolate = (host: number): void =>
      sim.injectFault(returnAtMs + 4000, sim.untilMs, {
        kind: 'partition',
        side: [host],
        otherSide: range(0, 4).filter((other) => other !== host),
      });
    // The run's random seed picks whom to isolate. Hosts 1 and 2 are the old cluster's remaining
    // voters.
    //
    // - Only `member`, which has no vote.
    // - `member` and one voter. The other voter is no majority by itself.
    // - Both voters. `member` then hears only the recovered host.
    const isolatedHosts = [[member], [member, 2], [1, 2]][sim.seed % 3]!;
    for (const host of isolatedHosts) isolate(host);
    sim.expect(
      returnAtMs + 20_000,
      'the member only continues if it is cut off, and the other cluster waits for it',
      () => {
        const clusters = new Set(
          sim.world.hosts
            .filter((host) => host.isQuorate)
            .map(({ process }) => process?.node.clusterId),
        );
        const isMemberQuorate = sim.host(member).isQuorate;
        return clusters.size < 2 && isMemberQuorate === isolatedHosts.includes(member)
          ? null
          : `${clusters.size} clusters run, the member: ${isMemberQuorate}`;
      },
    );
    sim.expectQuorate(sim.untilMs - 1, [recoveredHost]);
  },
};

export const backdatedCluster: Scene = {
  name: 'backdated-cluster',
  story:
    'a host whose clock is a day behind bootstraps a second cluster, and meets one that is ten ' +
    'minutes old; the established cluster wins',
  nodes: 2,
  untilMs: 680_000,
  play(sim) {
    const createAtMs = 620_000;
    const meetAtMs = createAtMs + 10_000;
    sim.world.brokenAssumption = 'one-key-one-cluster';
    sim.addHosts((index) => ({ isFounder: true, seeds: index === 0 ? [] : [seedOf('n1')] }));
    const established = sim.host(0);
    const newcomer = sim.host(1);
    sim.at(0, () => established.start());
    sim.isolate(createAtMs - 1, meetAtMs, newcomer.index);
    sim.at(createAtMs, () => {
      // A cluster id begins with its creation time, so the new cluster's id looks older.
      newcomer.clock.jumpWallClock(
        established.clock.wallNowMs() - newcomer.clock.wallNowMs() - 86_400_000,
      );
      newcomer.start();
    });
    sim.expectQuorate(meetAtMs - 1, [0, 1]);
    expectOneCluster(sim, sim.untilMs - 1);
    sim.expectTrue(sim.untilMs - 1, 'n1 never had to rejoin', () => established.startCount === 1);
  },
};

function startIfDown(host: Host): void {
  if (host.process === null) host.start();
}

/**
 * Kills the agents of these hosts at `atMs`, and restarts them with empty disks within a second.
 */
function replaceDisks(sim: Simulation, atMs: number, indices: readonly number[]): void {
  for (const index of indices) {
    const host = sim.host(index);
    sim.at(atMs, () => {
      host.crash();
      host.wipe();
    });
    sim.at(atMs + sim.random.between(100, 1000), () => startIfDown(host));
  }
}

/** Stops the host's agent cleanly at `fromMs`, as `poweroff` would, and starts it at `untilMs`. */
function switchOff(sim: Simulation, fromMs: number, untilMs: number, host: Host): void {
  sim.at(fromMs, () => {
    host.heldDownCount += 1;
    host.command({ kind: 'stop' });
  });
  sim.at(untilMs, () => {
    host.heldDownCount -= 1;
    startIfDown(host);
  });
}

/**
 * Runs `recover` on the host at `atMs`, unless the host is quorate or down. The command names the
 * voters that the host can't reach as lost. The scene fails if the agent refuses.
 */
function runRecover(sim: Simulation, atMs: number, host: Host): void {
  sim.at(atMs, () => {
    // A host that is still quorate has kept its majority, so there is nothing to recover.
    if (host.isQuorate) return;
    host.mayRecover = true;
    const { process } = host;
    const voters = process?.node.clusterState?.voters ?? [];
    const members = process?.node.members(host.clock.nowMs()) ?? [];
    const lost = voters.filter(
      ({ id }) => !members.some((member) => member.id === id && member.isReachable),
    );
    process?.command({ kind: 'recover', lost: lost.map(({ name }) => name) }, (result) => {
      if (result.kind === 'refused') {
        sim.world.fail('expectation', host.name, `recovers; but ${result.message}`);
      }
    });
  });
}

function expectOneCluster(sim: Simulation, atMs: number): void {
  sim.expect(atMs, 'there is one cluster, and all hosts are quorate', () => {
    const clusters = new Set(sim.world.hosts.map(({ process }) => process?.node.clusterId));
    const notQuorate = sim.world.hosts.filter((host) => !host.isQuorate).map(({ name }) => name);
    return clusters.size === 1 && notQuorate.length === 0
      ? null
      : `${clusters.size} clusters, not quorate: ${notQuorate.join()}`;
  });
}
