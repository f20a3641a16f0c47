// Scenes in which a state directory is copied or restored, so that two processes may share one id.
// The danger is that one vote gets cast twice (R6 in src/quorum/RULES.md).
//
// The *original* is the host whose directory is copied. The *copy* is the agent that starts from
// that directory on a spare machine. Host 0 is n1, host 1 is n2, and so on.

import { drawSelectiveAction } from '../world/faults.ts';
import type { Host } from '../world/host.ts';
import { Laggards } from './laggards.ts';
import type { Scene } from './scene.ts';
import { nameOf, type Simulation } from './simulation.ts';

const RECOVERY_TIMEOUT_MS = 12_000;
/** The index of the spare machine that runs the copy, in a scene with three other hosts. */
const COPY_HOST = 3;

export const clonedState: Scene = {
  name: 'cloned-state',
  story:
    "the leader's state directory is copied to another host and started there; one of the two " +
    'exits, and they never both lead',
  nodes: 3,
  untilMs: 90_000,
  play(sim) {
    const copy = startClusterWithSpare(sim, nameOf(3));
    sim.at(20_000, () => startCopy(sim.host(Math.max(0, sim.leader)), copy));
    expectOneToExit(sim);
  },
};

export const clonedAtOnce: Scene = {
  name: 'cloned-at-once',
  story:
    "two copies of a stopped voter's state directory start at the same time; one exits and the " +
    'other carries on',
  nodes: 3,
  untilMs: 90_000,
  play(sim) {
    const copy = startClusterWithSpare(sim, 'copy');
    const original = sim.host(1);
    let disk = original.disk.durable;
    sim.at(10_000, () => original.losePower());
    sim.at(20_000, () => {
      disk = original.disk.durable;
      original.start();
    });
    sim.at(20_000 + sim.random.between(0, 40), () => startCopy(original, copy, disk));
    expectOneToExit(sim);
  },
};

/**
 * Starts a cluster with three voters, and returns a spare machine on which a copy can start. An
 * agent that exits is not restarted.
 */
function startClusterWithSpare(sim: Simulation, name: string): Host {
  sim.startExistingCluster(3);
  sim.world.isSupervised = false;
  const spare = sim.world.addHost({ name, isFounder: false, seeds: [] });
  for (const host of sim.world.hosts) host.mayHaveNameClash = true;
  return spare;
}

/**
 * Requires that exactly one of the original and the copy has exited by 60 s, and that the cluster
 * recovers.
 */
function expectOneToExit(sim: Simulation): void {
  sim.expect(60_000, 'one of the two has exited', () => {
    const runningCount = sim.world.hosts.filter(
      (host) => host.hasCopiedState && host.process !== null,
    ).length;
    return runningCount === 1 ? null : `${runningCount} of them are running`;
  });
  sim.expectRecovery(60_000, RECOVERY_TIMEOUT_MS);
}

/**
 * Starts an agent on `copy` with the original's disk and launch options, but without its workloads.
 */
function startCopy(original: Host, copy: Host, disk = original.disk.durable): void {
  copy.disk.restore(disk!);
  original.hasCopiedState = true;
  copy.hasCopiedState = true;
  copy.launch = { ...original.launch };
  copy.losePower();
  copy.start();
}

export const copyAcknowledges: Scene = {
  name: 'copy-acknowledges',
  story:
    "a member hears a voter's copy, which can't write and so can't vote, and then loses the " +
    'real voters; it is fenced before its session ends',
  nodes: 3,
  untilMs: 60_000,
  play(sim) {
    const copy = startClusterWithSpare(sim, 'copy');
    const original = sim.host(2);
    sim.injectFault(10_000, 40_000, { kind: 'partition', side: [COPY_HOST], otherSide: [1, 2] });
    sim.injectFault(10_000, 40_000, { kind: 'partition', side: [0], otherSide: [2] });
    sim.at(11_000, () => startCopy(original, copy));
    // Make the copy's disk writes hang, so that it can't vote. The first write has to succeed,
    // because an agent sends nothing before it.
    let writeCount = 0;
    copy.disk.interceptWrite = () => ++writeCount > 1;
    sim.injectFault(19_000, 40_000, { kind: 'partition', side: [0], otherSide: [1] });
    sim.at(39_000, () => copy.losePower());
    sim.expectRecovery(40_000, RECOVERY_TIMEOUT_MS);
  },
};

export const copyVotes: Scene = {
  name: 'copy-votes',
  story:
    'for a moment, one voter hears a copy and another hears the original; only one side decides',
  nodes: 3,
  untilMs: 40_000,
  play(sim) {
    const copy = startClusterWithSpare(sim, 'copy');
    const original = sim.host(2);
    sim.injectFault(10_000, 13_000, { kind: 'partition', side: [0, COPY_HOST], otherSide: [1, 2] });
    sim.at(10_001, () => startCopy(original, copy));
    // Ask each side to switch to a different encryption key, so that their proposals conflict.
    for (const index of [0, 1]) sim.command(10_500, index, { kind: 'use-key', keyId: index + 1 });
    sim.expectRecovery(20_000, RECOVERY_TIMEOUT_MS);
  },
};

export const copyTakesOver: Scene = {
  name: 'copy-succeeds',
  story:
    "a voter's copy takes over when the original stops; a member that relied on the original's " +
    'last ack is fenced before its session ends',
  nodes: 3,
  untilMs: 60_000,
  play(sim) {
    const copy = startClusterWithSpare(sim, 'copy');
    const original = sim.host(2);
    sim.at(10_000, () => startCopy(original, copy));
    sim.injectFault(11_000, 40_000, { kind: 'partition', side: [0], otherSide: [1, COPY_HOST] });
    sim.at(13_200 + sim.random.between(0, 1200), () => original.command({ kind: 'stop' }));
    sim.expectRecovery(40_000, RECOVERY_TIMEOUT_MS);
  },
};

export const pausedOriginal: Scene = {
  name: 'paused-original',
  story:
    'a copy takes over from a paused voter, which then resumes next to the one voter that ' +
    'missed it all; those two decide nothing',
  nodes: 3,
  untilMs: 50_000,
  play(sim) {
    const copy = startClusterWithSpare(sim, 'copy');
    const original = sim.host(2);
    const resumeMs = 27_000;
    // Once it resumes, the original reaches only n2. With so few voters to answer it, it may not
    // vote until n2 has heard it for 4.5 s (R6). We heal the partition before then.
    const healMs = resumeMs + 3000;
    sim.injectFault(10_000, resumeMs, { kind: 'pause', host: original.index });
    sim.injectFault(10_000, healMs, { kind: 'partition', side: [0, COPY_HOST], otherSide: [1, 2] });
    sim.at(10_001, () => startCopy(original, copy));
    sim.expectQuorate(resumeMs, [0, COPY_HOST]);
    sim.at(healMs, () => original.losePower());
    sim.expectRecovery(healMs, RECOVERY_TIMEOUT_MS);
  },
};

export const copiesApart: Scene = {
  name: 'copies-apart',
  story:
    'a stopped voter and its copy both start during a short partition, each reaching one other ' +
    'voter; neither votes',
  nodes: 3,
  untilMs: 35_000,
  play(sim) {
    const copy = startClusterWithSpare(sim, 'copy');
    const original = sim.host(2);
    sim.command(10_000, original.index, { kind: 'stop' });
    sim.injectFault(15_000, 17_000, { kind: 'partition', side: [0, COPY_HOST], otherSide: [1, 2] });
    sim.at(15_001, () => {
      original.crash();
      startCopy(original, copy);
      original.start();
    });
    sim.at(17_000, () => copy.losePower());
    sim.expectRecovery(17_000, RECOVERY_TIMEOUT_MS);
  },
};

export const originalReturns: Scene = {
  name: 'original-returns',
  story:
    "a copy replaces an isolated voter, renews n1's lease and stops, and the original returns " +
    'at once; n1 is fenced before its session ends',
  nodes: 3,
  untilMs: 55_000,
  play(sim) {
    const copy = startClusterWithSpare(sim, 'copy');
    const original = sim.host(2);
    const stopMs = 28_000;
    const healMs = 40_000;
    sim.injectFault(10_000, healMs, { kind: 'partition', side: [2], otherSide: [0, COPY_HOST] });
    sim.at(10_000, () => {
      const reconnect = sim.beginFault({ kind: 'partition', side: [2], otherSide: [1] });
      startCopy(original, copy);
      // Reconnect the original to n2 only after the copy has exited, so that no host hears both at
      // once. The original can then learn of its copy only from the cluster state.
      sim.when(stopMs, () => copy.process === null, reconnect);
    });
    // From here on, n1's lease depends on the copy.
    sim.injectFault(20_000, healMs, { kind: 'partition', side: [0], otherSide: [1] });
    sim.expectQuorate(stopMs - 1, [0, COPY_HOST]);
    sim.command(stopMs, COPY_HOST, { kind: 'stop' });
    sim.expectRecovery(healMs, RECOVERY_TIMEOUT_MS);
  },
};

/**
 * A random scene in which the original may never see its copy's session (R15).
 *
 * A copied disk breaks assumption 2, so arbitrary faults could break any invariant. We keep to the
 * histories that R6 is meant to detect. The other two voters keep running, nobody hears the
 * original while the copy runs, and the random faults only begin once the copy has a session.
 */
export const passingCopy: Scene = {
  name: 'passing-copy',
  story:
    'a copy stands in for an isolated voter while some kinds of message are lost or late, and ' +
    'then the original returns and lags; I1 to I12 hold throughout, and L1 and L5 afterward',
  nodes: 3,
  untilMs: 41_000,
  play(sim) {
    const { random, world } = sim;
    const copy = startClusterWithSpare(sim, 'copy');
    // The original may exit when it learns of its copy, and then has to be restarted.
    world.isSupervised = true;
    const original = sim.host(random.below(3));
    const others = sim.hostsExcept(original.index);
    const [faultsFromMs, healedMs] = [12_000, 27_000];
    // We leave the original's own packets alone, or it would rarely get a new session.
    const laggards = new Laggards(sim, ['inbound']);

    let reconnectOriginal = (): void => {};
    sim.at(3000, () => {
      reconnectOriginal = sim.beginFault({
        kind: 'partition',
        side: [original.index],
        otherSide: [...others, COPY_HOST],
      });
      startCopy(original, copy);
    });
    // The copy is usually told to stop. We switch it off once it has had the time to do so.
    const stopMs = faultsFromMs + random.between(1000, 7000);
    if (random.chance(0.85)) sim.command(stopMs, COPY_HOST, { kind: 'stop' });
    const goneMs = stopMs + world.timings.stopMs;
    sim.at(goneMs, () => {
      sim.beginFault({ kind: 'power-loss', host: COPY_HOST });
      laggards.add(original.index);
      reconnectOriginal();
    });
    sim.at(goneMs + random.between(0, 3000), () => laggards.allowSnapshots());

    sim.expectQuorate(faultsFromMs - 1, [...others, COPY_HOST]);
    for (let count = 1 + random.below(3); count > 0; count--) {
      sim.injectFault(faultsFromMs, healedMs, drawSelectiveAction(random, world.hosts.length));
    }
    sim.at(healedMs, () => laggards.heal());
    sim.expectRecovery(healedMs, RECOVERY_TIMEOUT_MS);
  },
};

export const onlyVoterRestored: Scene = {
  name: 'only-voter-restored',
  story:
    "the only voter is restored from a snapshot; it fetches a member's newer cluster state " +
    'before deciding anything',
  nodes: 2,
  untilMs: 40_000,
  play(sim) {
    sim.startExistingCluster(1);
    const voter = sim.host(0);
    sim.at(10_000, () => {
      const snapshot = voter.disk.durable!;
      sim.host(1).requestLock({ lock: 'web' });
      sim.at(15_000, () => {
        voter.losePower();
        voter.hasCopiedState = true;
        voter.disk.restore(snapshot);
      });
    });
    // Block TCP for a while, so that the voter has something to propose before it can fetch the
    // newer state. It must not propose yet, or it would decide a version a second time.
    sim.injectFault(20_000, 23_000, { kind: 'tcp-blocked', side: [0], otherSide: [1] });
    sim.at(21_000, () => voter.start());
    sim.expectRecovery(23_000, RECOVERY_TIMEOUT_MS);
  },
};

export const failoverDelayCopy: Scene = {
  name: 'failover-delay-copy',
  story:
    "during a failover delay, a voter's copy gets the vote while the original still has its " +
    "session; neither breaks the other's promises",
  nodes: 4,
  untilMs: 100_000,
  play(sim) {
    const [n1, n2, n3, member, copy] = [0, 1, 2, 3, 4] as const;
    const disconnect = (
      fromMs: number,
      untilMs: number,
      host: number,
      ...otherSide: number[]
    ): void => sim.injectFault(fromMs, untilMs, { kind: 'partition', side: [host], otherSide });
    const spare = startClusterWithSpare(sim, 'copy');
    sim.injectFault(8000, 8000, { kind: 'failover-delay', host: n1, ms: 30_000, forMs: null });
    sim.at(12_000, () => startCopy(sim.host(n1), spare));
    // The run's seed picks a variant. In each, n1 is the original.
    const variants = [
      // The copy has been running without a network for longer than the failover delay.
      () => {
        disconnect(0, 55_500, copy, n1, n2, n3, member);
        disconnect(25_000, 50_000, n3, n1, n2, member);
        sim.at(50_000, () => sim.host(n1).losePower());
        disconnect(50_000, sim.untilMs, member, n2, n3, copy);
      },
      // The original returns, and a member can reach only it and one other voter.
      () => {
        disconnect(12_000, 19_000, n1, n2, n3, member, copy);
        disconnect(12_000, sim.untilMs, member, n3, copy);
        disconnect(40_000, sim.untilMs, member, n1, n2);
      },
      // The original comes back, and reaches only a voter that missed one of the copy's decisions.
      () => {
        disconnect(12_000, 26_000, n1, n2, n3, member, copy);
        disconnect(24_000, sim.untilMs, n3, n2, member, copy);
        disconnect(26_000, sim.untilMs, n1, n2, member);
        sim.at(26_000, () => spare.losePower());
        for (const host of [n2, n3]) {
          sim.at(24_500, () =>
            sim.host(host).process?.command({ kind: 'use-key', keyId: host }, () => {}),
          );
        }
      },
    ];
    variants[sim.seed % variants.length]!();
  },
};
