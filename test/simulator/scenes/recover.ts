// Scenes in which `recover` is told the truth (R11 and assumption 4 in src/quorum/RULES.md): every
// host that the recovering one can't hear is down for good. But the survivors don't hear the new
// generation, so only the command's refusals and its wait keep two hosts from holding one lock.
// test/model/recover.m checks the same rules. bootstrap.ts has the scenes that misuse the command.

import type { Scene } from './scene.ts';
import { nameOf, range, type Simulation } from './simulation.ts';

export const recoverBesideLease: Scene = {
  name: 'recover-beside-lease',
  story:
    'a host recovers while a survivor lives off its failover delay; the new generation runs ' +
    'nothing until that lease is over',
  nodes: 4,
  untilMs: 70_000,
  play(sim) {
    startWithHolder(sim, 3, 3);
    sim.injectFault(10_000, 10_000, { kind: 'failover-delay', host: 1, ms: 20_000, forMs: null });
    loseForGood(sim, 20_000, [1, 2]);
    // A host that lives off the delay itself refuses to recover, so n1 restarts first.
    sim.injectFault(20_000, 21_000, { kind: 'power-loss', host: 0 });
    tryToRecover(sim, 28_000, 0, [1, 2]);
    sim.isolate(28_000, sim.untilMs, 0);
    sim.expectQuorate(sim.untilMs - 1, [0]);
  },
};

export const recoverBesideMajority: Scene = {
  name: 'recover-beside-majority',
  story: 'a muted voter refuses to recover, because the voters that it hears are a majority',
  nodes: 5,
  untilMs: 40_000,
  play(sim) {
    startWithHolder(sim, 5, 1);
    loseForGood(sim, 10_000, [4]);
    // With hung disks, the others can't end n1's session, so all keep the same cluster state.
    sim.at(20_000, () => hangDisks(sim, [1, 2, 3]));
    sim.injectFault(20_000, sim.untilMs, { kind: 'one-way', from: [0], to: range(1, 5) });
    tryToRecover(sim, 28_000, 0, [4]);
    sim.isolate(28_000, sim.untilMs, 0);
  },
};

export const recoverBehind: Scene = {
  name: 'recover-behind',
  story:
    'a host that has missed a longer failover delay refuses to recover until the survivor that ' +
    'knows of it is down; its versions then exceed all that it has missed',
  nodes: 4,
  untilMs: 70_000,
  play(sim) {
    startWithHolder(sim, 3, 3);
    sim.isolate(10_000, 26_000, 0);
    sim.injectFault(18_000, 18_000, { kind: 'failover-delay', host: 1, ms: 30_000, forMs: null });
    loseForGood(sim, 25_000, [1, 2]);
    // n1 hears n4 again, but can't ask it for the versions that it has missed.
    sim.injectFault(26_000, sim.untilMs, { kind: 'one-way', from: [0], to: [3] });
    tryToRecover(sim, 33_000, 0, [1, 2]);
    sim.isolate(33_000, sim.untilMs, 0);
    loseForGood(sim, 45_000, [3]);
    tryToRecover(sim, 46_000, 0, [1, 2]);

    const versionOf = (index: number): number =>
      sim.host(index).disk.durable?.clusterState?.version ?? 0;
    sim.expectTrue(48_000, 'the new generation begins above the old one', () => {
      return versionOf(0) > versionOf(3);
    });
    sim.expectQuorate(sim.untilMs - 1, [0]);
  },
};

export const recoverAhead: Scene = {
  name: 'recover-ahead',
  story:
    'the disks of two of three voters hang before they learn of a fourth; that one refuses to ' +
    'recover, because the two still grant leases as a majority of three',
  nodes: 4,
  untilMs: 50_000,
  play(sim) {
    const newVoter = 3;
    sim.startExistingCluster(3);
    sim.at(10_000, () => {
      const proposer = sim.leader;
      const survivors = range(0, 3).filter((index) => index !== proposer);
      if (survivors.length !== 2) return sim.world.fail('expectation', '-', 'nobody leads');
      sim.host(survivors[0]!).requestLock({ lock: 'web' });
      sim.command(15_000, proposer, { kind: 'voters', add: nameOf(newVoter) });
      for (const index of survivors) {
        const hasAccepted = (): boolean => sim.acceptedBy(index)?.change.voters != null;
        sim.when(15_000, hasAccepted, () => hangDisks(sim, [index]));
      }
      loseForGood(sim, 20_000, [proposer]);
      // The acks of the previous voters would keep the new one quorate, so it restarts first.
      sim.injectFault(20_000, 21_000, { kind: 'power-loss', host: newVoter });
      tryToRecover(sim, 30_000, newVoter, [proposer]);
      sim.isolate(30_000, sim.untilMs, newVoter);
    });
  },
};

/** Starts a cluster in which only `holder` asks for the lock `web`. */
function startWithHolder(sim: Simulation, voterCount: number, holder: number): void {
  sim.startExistingCluster(voterCount);
  sim.host(holder).requestLock({ lock: 'web' });
}

function loseForGood(sim: Simulation, atMs: number, hosts: readonly number[]): void {
  for (const host of hosts) sim.injectFault(atMs, 2 * sim.untilMs, { kind: 'power-loss', host });
}

/** From now on, no write to these hosts' disks ever finishes. */
function hangDisks(sim: Simulation, hosts: readonly number[]): void {
  for (const index of hosts) sim.host(index).disk.interceptWrite = () => true;
}

/** Runs `recover` on a host. If the agent agrees, the host asks for the lock `web`. */
function tryToRecover(sim: Simulation, atMs: number, index: number, lost: readonly number[]): void {
  const host = sim.host(index);
  sim.at(atMs, () => {
    host.mayRecover = true;
    host.command({ kind: 'recover', lost: lost.map(nameOf) }, (result) => {
      sim.world.narrate(
        host.name,
        `recover: ${result.kind === 'refused' ? result.message : 'done'}`,
      );
      if (result.kind === 'done') host.requestLock({ lock: 'web' });
    });
  });
}
