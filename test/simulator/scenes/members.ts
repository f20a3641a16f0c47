// The simplest scenes, with one event each: hosts join, or one of them crashes, moves or leaves.
// scene.ts explains what a scene is, and simulation.ts has the methods of `sim`.

import type { Scene } from './scene.ts';
import { range } from './simulation.ts';

export const steady: Scene = {
  name: 'steady',
  story:
    'all hosts join through the first within a second; everyone lists everyone, and nobody is ' +
    'ever shown as failed, left or stopped',
  nodes: 5,
  nodesMin: 1,
  untilMs: 60_000,
  play(sim) {
    sim.startNewCluster();
    sim.expectAllJoined(sim.untilMs);
    sim.forbidEvents('member-failed', 'member-left', 'member-stopped');
  },
};

export const crashOne: Scene = {
  name: 'crash-one',
  story: 'one agent is killed; soon after T_fail, everyone shows it, and only it, as failed',
  nodes: 5,
  nodesMin: 2,
  untilMs: 45_000,
  play(sim) {
    const dead = sim.nodes - 1;
    sim.startNewCluster();
    sim.expectAllJoined(19_999);
    sim.at(20_000, () => sim.host(dead).crash());
    sim.expectMemberState(20_000 + sim.verdictMs, range(0, dead), [dead], 'failed');
    sim.world.expectOfEvents(
      'only the killed process is reported as failed',
      (_host, event) => event.type !== 'member-failed' || event.member === sim.host(dead).name,
    );
    sim.expectConvergence(20_000);
  },
};

export const restartNewAddress: Scene = {
  name: 'restart-new-address',
  story:
    'a host loses power and returns a second later at a new address; it is the same member, and ' +
    'nobody is declared failed',
  nodes: 5,
  nodesMin: 2,
  untilMs: 45_000,
  play(sim) {
    sim.startNewCluster();
    sim.expectAllJoined(19_000);
    sim.at(20_000, () => {
      const host = sim.host(sim.nodes - 1);
      host.losePower();
      sim.world.moveHost(host);
    });
    sim.at(21_000, () => sim.host(sim.nodes - 1).start());
    sim.expectConvergence(21_000);
    sim.forbidEvents('member-failed', 'member-left', 'member-stopped');
  },
};

export const leave: Scene = {
  name: 'leave',
  story:
    'a member leaves; within ten seconds it has stopped its commands, given up its vote and ' +
    'exited, and everyone shows it as left',
  nodes: 5,
  nodesMin: 2,
  untilMs: 60_000,
  play(sim) {
    const leaver = sim.nodes - 1;
    sim.startNewCluster();
    sim.expectAllJoined(19_000);
    sim.command(20_000, leaver, { kind: 'leave' });
    sim.expectMemberState(30_000, range(0, leaver), [leaver], 'left');
    sim.expectTrue(
      31_000,
      'the process of the member that left has ended',
      () => sim.host(leaver).process === null,
    );
    sim.expectConvergence(31_000);
    sim.forbidEvents('member-failed', 'member-stopped');
  },
};
