// Scenes in which the voters change, often at a bad time (R7 in quorum/RULES.md). Each change adds
// or removes one voter. An *epoch* is the period between two changes. Some scenes need no operator:
// three voters grow to five by themselves if two more hosts may vote.

import type { Scene } from './scene.ts';
import { nameOf } from './simulation.ts';

export const votersInAHurry: Scene = {
  name: 'voters-in-a-hurry',
  story:
    'an operator goes from 3 voters to 5 and back as fast as possible, amid partitions and ' +
    'restarts; the two sides are never both quorate',
  nodes: 5,
  untilMs: 120_000,
  play(sim) {
    sim.startExistingCluster(3);
    for (const atMs of [5000, 5001]) {
      for (const name of [nameOf(3), nameOf(4)]) {
        sim.command(atMs, 0, { kind: 'voters', add: name });
      }
    }
    // Two changes of the voters must be at least 4.5 s apart (T_reconfig). Begin the partition
    // around the time of the second change.
    sim.injectFault(9800, 24_000, { kind: 'partition', side: [0, 1], otherSide: [2, 3, 4] });
    sim.injectFault(16_000, 18_000, { kind: 'power-loss', host: 1 });
    sim.expectRecovery(24_000, 30_000, 55_000);
    for (const atMs of [55_000, 55_001]) {
      for (const name of [nameOf(0), nameOf(1)]) {
        sim.command(atMs, 2, { kind: 'voters', remove: name });
      }
    }
    sim.injectFault(56_500, 75_000, { kind: 'partition', side: [0, 1], otherSide: [2, 3, 4] });
    sim.injectFault(62_000, 64_000, { kind: 'power-loss', host: 0 });
    sim.expectRecovery(75_000, 30_000);
  },
};

export const leaveWhileDown: Scene = {
  name: 'leave-while-down',
  story:
    'a voter can leave while one of five is down, and the rest stay quorate; with two down, ' +
    'leaving is refused',
  nodes: 5,
  untilMs: 90_000,
  play(sim) {
    sim.startExistingCluster(5);
    sim.at(10_000, () => sim.host(4).crash());
    sim.command(30_000, 3, { kind: 'leave' });
    sim.expectTrue(45_000, 'n4 has left', () => sim.host(3).process === null);
    for (let ms = 10_000; ms < 50_000; ms += 500) sim.expectQuorate(ms, [0, 1, 2]);
    sim.at(50_000, () => sim.host(2).crash());
    sim.at(60_000, () =>
      sim.host(1).command({ kind: 'leave' }, (result) => {
        if (result.kind === 'done') {
          sim.world.fail('expectation', 'n2', 'left, although that costs the others their quorum');
        }
      }),
    );
  },
};

export const slowDisk: Scene = {
  name: 'slow-disk',
  story: "the voters change while a non-voter's disk takes 3.5 s per write; it keeps its lease",
  nodes: 6,
  untilMs: 60_000,
  play(sim) {
    const { world } = sim;
    sim.startExistingCluster(3, (index) => (index === 5 ? { hasVoterRole: false } : {}));
    const slowHost = sim.host(5);
    sim.at(5000, () => {
      slowHost.disk.interceptWrite = (makeDurable, report) => {
        world.scheduler.schedule(3500, () => {
          makeDurable();
          report();
        });
        return true;
      };
      sim.forbidEvents('fenced');
    });
    sim.expectTrue(
      59_000,
      'n4 and n5 vote',
      () => slowHost.process?.node.clusterState?.voters.length === 5,
    );
  },
};

export const loneVoterStalls: Scene = {
  name: 'lone-voter-stalls',
  story:
    'a lone voter decides to add two voters, and is cut off while it slowly writes that; it ' +
    'still renews its own lease, and nobody declares it failed',
  nodes: 3,
  untilMs: 60_000,
  play(sim) {
    const stallMs = 20_000;
    sim.startExistingCluster(1);
    const { disk } = sim.host(0);
    const hasAcceptedVoters = (): boolean => sim.acceptedBy(0)?.change.voters?.kind === 'add';
    // The write after the acceptance is the one that holds the decided cluster state.
    disk.interceptWrite = (makeDurable, report) => {
      if (!hasAcceptedVoters()) return false;
      disk.interceptWrite = null;
      const { nowMs } = sim.world;
      // Whatever n1 has sent along with this write still arrives.
      sim.isolate(nowMs + 100, nowMs + stallMs, 0);
      sim.at(nowMs + stallMs, () => {
        makeDurable();
        report();
      });
      return true;
    };
    sim.expectTrue(stallMs, 'n1 is still writing the new voters', hasAcceptedVoters);
    sim.expectQuorate(stallMs, [0]);
    sim.expectRecovery(2 * stallMs, 15_000);
  },
};

export const newEpoch: Scene = {
  name: 'new-epoch',
  story: 'three voters become five on a healthy network: nobody is fenced',
  nodes: 5,
  untilMs: 30_000,
  play(sim) {
    sim.startExistingCluster(3);
    sim.forbidEvents('fenced');
    sim.expectTrue(
      sim.untilMs - 1,
      'there are five voters',
      () => sim.host(0).process?.node.clusterState?.voters.length === 5,
    );
  },
};
