// Scenes about Paxos decisions (R5 in src/quorum/RULES.md). Most interrupt a decision at the worst
// possible moment, which random faults would hit once in hundreds of runs, if ever. To find that
// moment, they poll the voters' disks with `sim.when`.
//
// A scene that needs something to decide requests a lock or a new encryption key (`use-key`). Or it
// silences a host, so that the voters end the host's *session*, its right to run workloads. Ending
// a silent host's session declares the host failed (R2).
//
// A *muted* host can receive but not send, and a *deaf* host can send but not receive. Host 0 is
// n1, host 1 is n2, and so on.

import type { Ballot } from '../../../src/quorum/index.ts';
import type { Host } from '../world/host.ts';
import type { Scene } from './scene.ts';
import { range, type Simulation } from './simulation.ts';

const BEGIN_AT_MS = 15_000;
const RECOVERY_TIMEOUT_MS = 15_000;
/** How long a link is cut to interrupt a decision. It is shorter than a lease. */
const BRIEF_OUTAGE_MS = 1500;
/**
 * Within this time after a request, even the last of three voters has proposed. Voters take turns
 * about 100 ms apart (consensus/proposer-schedule.ts).
 */
const RIVAL_PROPOSES_WITHIN_MS = 250;
/** How long a slowed disk write takes: longer than a round trip plus a write on a healthy disk. */
const SLOW_WRITE_MS = 50;

export const offeredTwice: Scene = {
  name: 'offered-twice',
  story:
    'a voter collects promises for one change, its accept messages are lost, and it then has ' +
    'another change to propose; it uses a new ballot',
  nodes: 5,
  untilMs: 50_000,
  play(sim) {
    // How long we mute the proposer after its first ballot wins phase 1. That ballot times out
    // after three times `baseIntervalMs`, and we unmute just afterward, so that the second ballot
    // gets through. If we unmuted sooner, another voter could learn of the request and propose the
    // change itself.
    const mutedForMs = 3.1 * sim.world.timings.baseIntervalMs;
    sim.startExistingCluster(5);
    sim.at(BEGIN_AT_MS, () => {
      // The leader would skip phase 1, so we pick the voter whose turn to propose comes next: the
      // one with the lowest id.
      const [proposer] = sim
        .hostsExcept(sim.leader)
        .map((index) => sim.host(index))
        .sort((a, b) => (a.identity.id < b.identity.id ? -1 : 1)) as [Host];
      const others = sim.hostsExcept(proposer.index);
      const mute = (ms: number): void => {
        const { nowMs } = sim.world;
        sim.injectFault(nowMs, nowMs + ms, { kind: 'one-way', from: [proposer.index], to: others });
      };
      const useKey = (keyId: number): void => proposer.command({ kind: 'use-key', keyId });
      const isPromised = (): boolean =>
        others.filter((index) => sim.promisedBy(index)?.id === proposer.identity.id).length >= 2;

      // Slow the proposer's disk, so that in the second ballot its own promise arrives too late to
      // count. That promise reports the first change as accepted, so Paxos would make the proposer
      // offer that change again instead of the second one.
      proposer.disk.interceptWrite = (makeDurable, report) => {
        sim.at(sim.world.nowMs + SLOW_WRITE_MS, () => {
          makeDurable();
          report();
        });
        return true;
      };
      // The other voters must get the prepare message before they learn of the request, or they
      // could propose the change themselves. The proposer resends the prepare every 125 ms, and the
      // request only every 500 ms. So after 700 ms of silence, the prepare arrives first.
      mute(700);
      sim.at(BEGIN_AT_MS + 1, () => useKey(1));
      sim.when(BEGIN_AT_MS + 1, isPromised, () => {
        mute(mutedForMs);
        sim.at(sim.world.nowMs + 100, () => useKey(2));
      });
    });
    sim.expect(35_000, 'the last requested change is in the cluster state', () => {
      const keyId = sim.host(0).disk.durable?.clusterState?.keyId;
      return keyId === 2 ? null : `the cluster state names key ${keyId}`;
    });
    sim.expectRecovery(25_000, RECOVERY_TIMEOUT_MS);
  },
};

export const twoProposers: Scene = {
  name: 'two-proposers',
  story:
    'the leader decides a change with one voter, which never learns the outcome, while the ' +
    'third voter proposes another change for the same version',
  nodes: 3,
  untilMs: 40_000,
  play(sim) {
    sim.startExistingCluster(3);
    sim.at(BEGIN_AT_MS, () => {
      const idOf = (index: number): string => sim.host(index).identity.id;
      const { leader } = sim;
      const [acceptor, rival] = sim
        .hostsExcept(leader)
        .sort((a, b) => (idOf(a) < idOf(b) ? -1 : 1)) as [number, number];
      const dropPackets = (from: number, to: number, ms: number): void =>
        sim.injectFault(sim.world.nowMs, sim.world.nowMs + ms, {
          kind: 'one-way',
          from: [from],
          to: [to],
        });
      dropPackets(leader, rival, BRIEF_OUTAGE_MS);
      dropPackets(rival, leader, BRIEF_OUTAGE_MS);
      // The rival's first proposal is lost, and it retries after `acceptor` has accepted the
      // leader's change.
      dropPackets(rival, acceptor, RIVAL_PROPOSES_WITHIN_MS);
      const request = (index: number, lock: string): void =>
        sim.host(index).command({ kind: 'request-lock', number: 1, lock, slots: 1, priority: 0 });
      sim.at(BEGIN_AT_MS + 1, () => request(rival, 'a'));
      sim.at(BEGIN_AT_MS + RIVAL_PROPOSES_WITHIN_MS - sim.random.between(1, 20), () =>
        request(leader, 'b'),
      );
      const hasAccepted = (): boolean => sim.acceptedBy(acceptor)?.ballot.id === idOf(leader);
      sim.when(BEGIN_AT_MS + 1, hasAccepted, () => dropPackets(leader, acceptor, BRIEF_OUTAGE_MS));
    });
    sim.expectRecovery(BEGIN_AT_MS + 2 * BRIEF_OUTAGE_MS, RECOVERY_TIMEOUT_MS);
  },
};

export const acceptedAndHealed: Scene = {
  name: 'accepted-and-healed',
  story:
    'a host is muted until a majority has accepted its failure, and then the proposer is cut ' +
    'off instead; no acceptor acknowledges the host',
  nodes: 5,
  untilMs: 70_000,
  play(sim) {
    const mutedHost = 4;
    const others = range(0, mutedHost);
    sim.startExistingCluster(5);
    sim.at(BEGIN_AT_MS, () => {
      const heal = sim.beginFault({ kind: 'one-way', from: [mutedHost], to: others });
      const acceptedEndBallotOf = (index: number): Ballot | null =>
        hasAcceptedEnd(sim, index, mutedHost) ? sim.acceptedBy(index)!.ballot : null;
      const isAccepted = (): boolean =>
        others.filter((index) => acceptedEndBallotOf(index) !== null).length >= 3;
      sim.when(BEGIN_AT_MS + 1000, isAccepted, () => {
        heal();
        const ballot = others.map(acceptedEndBallotOf).find((found) => found !== null);
        const proposer = others.find((index) => sim.host(index).identity.id === ballot?.id) ?? 0;
        sim.isolate(sim.world.nowMs, 40_000, proposer);
      });
    });
    sim.expectRecovery(40_000, RECOVERY_TIMEOUT_MS);
  },
};

export const changingEars: Scene = {
  name: 'changing-ears',
  story:
    'a voter is heard by only one peer, and then only by the other, which has accepted the end ' +
    'of its session; it is fenced before the session ends',
  nodes: 3,
  untilMs: 60_000,
  play(sim) {
    const muteToward = (to: number): (() => void) =>
      sim.beginFault({ kind: 'one-way', from: [2], to: [to] });
    sim.startExistingCluster(3);
    sim.at(BEGIN_AT_MS, () => {
      const unmuteTowardN1 = muteToward(0);
      // Once n1 hasn't heard n3 for over 4.5 s, n1 is willing to end n3's session (R2). Then mute
      // n3 toward n2 too.
      const fromMs = BEGIN_AT_MS + 4700 + sim.random.between(0, 1000);
      sim.at(fromMs, () => {
        const unmuteTowardN2 = muteToward(1);
        // Let n1 hear n3 again once n1 has accepted the end of n3's session. We wait for 2.5 s at
        // most, because n3's lease would run out if nobody heard it for longer.
        sim.when(
          fromMs,
          () => hasAcceptedEnd(sim, 0, 2) || sim.world.nowMs > fromMs + 2500,
          unmuteTowardN1,
        );
        sim.at(40_000, unmuteTowardN2);
      });
    });
    sim.expectRecovery(40_000, RECOVERY_TIMEOUT_MS);
  },
};

export const endingAndDeaf: Scene = {
  name: 'ending-and-deaf',
  story:
    'a member never learns of its session, one of two running voters accepts its end, and the ' +
    'other hears it again; later versions are still decided',
  nodes: 4,
  untilMs: 60_000,
  play(sim) {
    const voters = [0, 1];
    const member = 3;
    const restartMs = 25_000;
    sim.startExistingCluster(3, (index) => (index === member ? { hasVoterRole: false } : {}));
    sim.at(BEGIN_AT_MS, () => {
      sim.host(2).losePower();
      sim.host(member).losePower();
    });

    // Cuts the member off while the voters are opening its session. The member never learns of that
    // session, so it can't report the session as over. The voters have to wait, and then end the
    // session because the member is silent.
    const cutOffMember = (): void => {
      sim.beginFault({ kind: 'one-way', from: voters, to: [member] });
      const unmute = sim.beginFault({ kind: 'one-way', from: [member], to: voters });
      const havePromised = (): boolean => voters.every((voter) => sim.promisedBy(voter) !== null);
      sim.when(sim.world.nowMs + sim.world.timings.leaseMs, havePromised, () =>
        acceptOnProposerOnly(unmute),
      );
    };

    // Lets only the proposer accept the end of the session. The other voter hears the member again
    // before the proposer's accept message gets through.
    const acceptOnProposerOnly = (unmute: () => void): void => {
      const { nowMs } = sim.world;
      const proposer = sim.promisedBy(0)?.id === sim.host(0).identity.id ? 0 : 1;
      const other = 1 - proposer;
      sim.injectFault(nowMs, nowMs + BRIEF_OUTAGE_MS, {
        kind: 'one-way',
        from: [proposer],
        to: [other],
      });
      sim.when(nowMs, () => hasAcceptedEnd(sim, proposer, member), unmute);
      sim.command(nowMs + BRIEF_OUTAGE_MS, proposer, { kind: 'use-key', keyId: 1 });
    };

    sim.at(restartMs, () => sim.host(member).start());
    sim.when(restartMs, () => voters.some((voter) => sim.acceptedBy(voter) !== null), cutOffMember);
    sim.expectTrue(
      restartMs + 30_000,
      'a change that was requested in the meantime is in the cluster state',
      () => sim.host(0).disk.durable?.clusterState?.keyId === 1,
    );
  },
};

export const endingAndHeard: Scene = {
  name: 'ending-and-heard',
  story:
    'one of two running voters accepts the end of a session, and then both hear that member ' +
    'again; later versions still get decided',
  nodes: 4,
  untilMs: 60_000,
  play(sim) {
    sim.startExistingCluster(3, (index) => (index === 3 ? { hasVoterRole: false } : {}));
    sim.at(BEGIN_AT_MS, () => sim.host(2).losePower());
    const fromMs = BEGIN_AT_MS + 10_000;
    sim.at(fromMs, () => {
      const heal = sim.beginFault({ kind: 'one-way', from: [3], to: [0, 1] });
      const findAcceptor = (): number | undefined =>
        [0, 1].find((voter) => hasAcceptedEnd(sim, voter, 3));
      const splitVoters = (): void => {
        const acceptor = findAcceptor()!;
        const { nowMs } = sim.world;
        sim.injectFault(nowMs, nowMs + 1000, {
          kind: 'partition',
          side: [acceptor],
          otherSide: [1 - acceptor],
        });
        heal();
        sim.command(nowMs + 1100, acceptor, { kind: 'use-key', keyId: 1 });
      };
      sim.when(fromMs, () => findAcceptor() !== undefined, splitVoters);
    });
    sim.expectTrue(
      fromMs + 25_000,
      'a change that was requested in the meantime is in the cluster state',
      () => sim.host(1).disk.durable?.clusterState?.keyId === 1,
    );
  },
};

const MUTED_AT_MS = 10_000;
const HEALED_AT_MS = 30_000;

export const proposerCutOff: Scene = {
  name: 'proposer-cut-off',
  story:
    'a muted host is declared failed, and the proposer is cut off milliseconds later; the host ' +
    'is fenced first, and the others complete the change',
  nodes: 5,
  untilMs: 60_000,
  play(sim) {
    const mutedHost = 4;
    const others = range(0, mutedHost);
    sim.startExistingCluster(5);
    sim.injectFault(MUTED_AT_MS, HEALED_AT_MS, { kind: 'one-way', from: [mutedHost], to: others });
    const showsFailure = (index: number): boolean => {
      const { process, clock } = sim.host(index);
      return process?.node.member(sim.host(mutedHost).name, clock.nowMs())?.state === 'failed';
    };
    // The proposer is the first member to see the session end.
    let proposer = -1;
    const isolateProposerOnceDecided = (): void => {
      proposer = others.find(showsFailure) ?? -1;
      if (proposer < 0) sim.at(sim.world.nowMs + 0.5, isolateProposerOnceDecided);
      else sim.isolate(sim.world.nowMs, HEALED_AT_MS, proposer);
    };
    sim.at(MUTED_AT_MS, isolateProposerOnceDecided);
    sim.expect(
      MUTED_AT_MS + 2 * sim.verdictMs,
      'the other hosts have the decision that it failed',
      () => {
        const uninformed = others.find((index) => index !== proposer && !showsFailure(index));
        if (proposer < 0) return 'the failure was never decided';
        return uninformed === undefined ? null : `${sim.host(uninformed).name} does not`;
      },
    );
    sim.expectRecovery(HEALED_AT_MS, RECOVERY_TIMEOUT_MS);
  },
};

export const oneWrite: Scene = {
  name: 'one-write',
  story:
    'the leader requests a lock while every disk write takes 400 ms; it is assigned after one ' +
    'write, not two',
  nodes: 3,
  untilMs: 20_000,
  play(sim) {
    const writeMs = 400;
    sim.startExistingCluster(3);
    sim.at(BEGIN_AT_MS, () => {
      for (const { disk } of sim.world.hosts) {
        disk.interceptWrite = (makeDurable, report) => {
          sim.at(sim.world.nowMs + writeMs, () => {
            makeDurable();
            report();
          });
          return true;
        };
      }
      const leader = sim.host(Math.max(0, sim.leader));
      leader.command({ kind: 'request-lock', number: 1, lock: 'web', slots: 1, priority: 0 });
      const isAssigned = (): boolean =>
        leader.process?.node
          .held(leader.clock.nowMs(), leader.clock.bootMs())
          .some(({ lock }) => lock === 'web') === true;
      sim.expectTrue(BEGIN_AT_MS + 2 * writeMs - 1, 'the lock is assigned', isAssigned);
    });
  },
};

export const alteredClusterState: Scene = {
  name: 'altered-state',
  story:
    'a member starts with the current version of the cluster state but different contents; it ' +
    "adopts the voters' copy",
  nodes: 4,
  untilMs: 35_000,
  play(sim) {
    sim.startExistingCluster(3, (index) => ({ hasVoterRole: index !== 3 }));
    const member = sim.host(3);
    sim.command(10_000, member.index, { kind: 'stop' });
    sim.at(20_000, () => {
      member.crash();
      const clusterState = { ...sim.host(0).disk.durable!.clusterState!, assignments: [] };
      sim.world.tamperedState = clusterState;
      member.disk.restore({ ...member.disk.durable!, clusterState });
      member.start();
    });
    sim.expectRecovery(20_000, 10_000);
  },
};

/** Returns whether this voter has accepted a change that ends this host's session. */
function hasAcceptedEnd(sim: Simulation, voter: number, host: number): boolean {
  return (
    sim.acceptedBy(voter)?.change.ends.some(({ id }) => id === sim.host(host).identity.id) === true
  );
}
