// A scene whose faults are triggered by the protocol's own progress. Random timing would produce
// this sequence once in thousands of seeds, if ever.
//
// The last host restarts and asks for a *session*, the right to run workloads (R2 in
// quorum/RULES.md). Then each step schedules the next:
//
// 1. `deafen`: the host stops receiving, so it doesn't learn of its new session.
// 2. `holdPackets`: the network holds back the host's packets. The voters no longer hear it, and
//    propose to end its session.
// 3. `interruptDecision`: only some voters accept that proposal, and then the held packets arrive.

import type { Scene } from './scene.ts';
import { range } from './simulation.ts';

const RESTART_AT_MS = 10_000;
const HEALED_AT_MS = 22_000;

export const unknownSession: Scene = {
  name: 'unknown-session',
  story:
    'a host is cut off before it learns of its new session, and its packets arrive after some ' +
    'voters have accepted its failure; they acknowledge none, and the decision completes',
  nodes: (seed) => 4 + 2 * (seed % 3),
  nodesMin: 4,
  untilMs: 46_000,
  play(sim) {
    const { random, world } = sim;
    const host = sim.nodes - 1;
    const voters = range(0, host);
    const asSoonAs = (condition: () => boolean, action: () => void): void =>
      sim.when(world.nowMs, condition, action);

    const deafen = (): void => {
      const endDeafness = sim.beginFault({ kind: 'one-way', from: voters, to: [host] });
      // Give the host 200 ms to ask for a session before we hold back its packets.
      sim.at(world.nowMs + 200, () => holdPackets(endDeafness));
    };

    const holdPackets = (endDeafness: () => void): void => {
      const releasePackets = sim.beginFault({ kind: 'stall', from: [host], to: voters });
      const failAtMs = world.nowMs + world.timings.failMs;
      for (const voter of voters) {
        if (random.chance(0.2)) {
          sim.injectFault(world.nowMs, HEALED_AT_MS, { kind: 'disk', host: voter, health: 'slow' });
        }
      }
      const hasPromised = (voter: number): boolean => {
        const { disk, process } = sim.host(voter);
        return (
          disk.durable?.acceptor?.promised != null &&
          disk.durable.acceptor.version > (process?.node.clusterState?.version ?? 0)
        );
      };
      // Once a majority has promised, the proposal is about to be sent, so we interrupt then. If no
      // majority promises in time, we go on anyway.
      const shouldInterrupt = (): boolean =>
        2 * voters.filter(hasPromised).length > voters.length || world.nowMs > failAtMs + 1500;
      sim.at(failAtMs - 1000, () =>
        asSoonAs(shouldInterrupt, () => interruptDecision(endDeafness, releasePackets)),
      );
    };

    /** Lets the proposal reach only some voters, and reconnects the host once they've accepted. */
    const interruptDecision = (endDeafness: () => void, releasePackets: () => void): void => {
      const { nowMs } = world;
      const proposer =
        voters.find((voter) => sim.host(voter).identity.id === sim.promisedBy(voter)?.id) ?? 0;
      const skippedVoters = voters.filter((voter) => voter !== proposer && random.chance(0.5));
      sim.injectFault(nowMs, nowMs + random.between(0, 2000), {
        kind: 'one-way',
        from: [proposer],
        to: skippedVoters,
      });
      const hasAccepted = (voter: number): boolean =>
        sim.acceptedBy(voter)?.change.ends.length === 1;
      asSoonAs(
        () =>
          voters.filter(hasAccepted).length >= voters.length - skippedVoters.length ||
          world.nowMs > nowMs + 500,
        () => {
          sim.injectFault(world.nowMs, world.nowMs + 1000, {
            kind: 'loss',
            from: voters,
            to: [host],
            probability: random.unit(),
          });
          endDeafness();
          releasePackets();
        },
      );
    };

    sim.startExistingCluster(host, (index) => ({ hasVoterRole: index !== host }));
    sim.injectFault(RESTART_AT_MS, RESTART_AT_MS + 500, { kind: 'stop', host });
    sim.at(RESTART_AT_MS, () =>
      asSoonAs(
        () => sim.host(host).startCount === 2,
        // The host asks for a session a few milliseconds after it starts, so deafen it around then.
        () => sim.at(world.nowMs + random.between(0, 30), deafen),
      ),
    );
    sim.expectRecovery(HEALED_AT_MS, 14_000);
  },
};
