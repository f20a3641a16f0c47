// A scene whose random faults are triggered by the protocol's own progress. With purely random
// timing, such a history would turn up once in thousands of seeds, if ever.
//
// The last host restarts, and then each of these steps schedules the next:
//
// 1. `deafen`: the host stops receiving, so it doesn't learn of the session that it asks for.
// 2. `holdPackets`: the network holds back the host's packets, so the voters set out to end that
//    session as silent.
// 3. `interruptDecision`: only some voters accept the end, and then the held packets arrive.

import type { Scene } from './scene.ts';
import { range } from './simulation.ts';

const BEGIN_MS = 10_000;
const HEALED_MS = 22_000;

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
    const once = (condition: () => boolean, action: () => void): void =>
      sim.when(world.nowMs, condition, action);

    const cutOff = (): void => {
      const heal = sim.begin({ kind: 'one-way', from: voters, to: [host] });
      // Within 200 ms, the host has asked for a session.
      sim.at(world.nowMs + 200, () => mute(heal));
    };

    const mute = (heal: () => void): void => {
      const arrive = sim.begin({ kind: 'stall', from: [host], to: voters });
      const failedMs = world.nowMs + world.timings.failMs;
      for (const voter of voters) {
        if (random.chance(0.2)) {
          sim.injectFault(world.nowMs, HEALED_MS, { kind: 'disk', host: voter, health: 'slow' });
        }
      }
      const hasPromised = (voter: number): boolean => {
        const { disk, process } = sim.host(voter);
        return (
          disk.durable?.acceptor?.promised != null &&
          disk.durable.acceptor.version > (process?.node.clusterState?.version ?? 0)
        );
      };
      const isDeciding = (): boolean =>
        2 * voters.filter(hasPromised).length > voters.length || world.nowMs > failedMs + 1500;
      sim.at(failedMs - 1000, () => once(isDeciding, () => interrupt(heal, arrive)));
    };

    /** Lets the proposal reach only some voters, and reconnects the host once they've accepted. */
    const interrupt = (heal: () => void, arrive: () => void): void => {
      const { nowMs } = world;
      const proposer =
        voters.find((voter) => sim.host(voter).identity.id === sim.promised(voter)?.id) ?? 0;
      const missed = voters.filter((voter) => voter !== proposer && random.chance(0.5));
      sim.injectFault(nowMs, nowMs + random.between(0, 2000), {
        kind: 'one-way',
        from: [proposer],
        to: missed,
      });
      const hasAccepted = (voter: number): boolean => sim.accepted(voter)?.change.ends.length === 1;
      once(
        () =>
          voters.filter(hasAccepted).length >= voters.length - missed.length ||
          world.nowMs > nowMs + 500,
        () => {
          sim.injectFault(world.nowMs, world.nowMs + 1000, {
            kind: 'loss',
            from: voters,
            to: [host],
            probability: random.unit(),
          });
          heal();
          arrive();
        },
      );
    };

    sim.bootstrapped(host, (index) => ({ hasVoterRole: index !== host }));
    sim.injectFault(BEGIN_MS, BEGIN_MS + 500, { kind: 'stop', host });
    sim.at(BEGIN_MS, () =>
      once(
        () => sim.host(host).startCount === 2,
        // The host asks for a session a few milliseconds after it starts.
        () => sim.at(world.nowMs + random.between(0, 30), cutOff),
      ),
    );
    sim.recovered(HEALED_MS, 14_000);
  },
};
