// A scene can't pass by never getting to its checks.

import { expect, test } from 'vitest';
import { playScene, type RunReport } from '../run.ts';
import { withRandomFailoverDelay } from '../scenes/failover-delay.ts';
import type { Scene, Simulation } from '../scenes/index.ts';
import { describeRareChecks } from '../suite.ts';

type Plan = (sim: Simulation) => void;

function sceneWith(plan: Plan): Scene {
  return {
    name: 'example',
    story: 'three voters run for twelve seconds',
    nodes: 3,
    untilMs: 12_000,
    play(sim) {
      sim.startExistingCluster(3);
      plan(sim);
    },
  };
}

function play(scene: Scene, untilMs: number | null = null): RunReport {
  return playScene(scene, { scene: scene.name, seed: 1, nodes: null, untilMs });
}

test.each<[string, Plan]>([
  ['"n1 is quorate" at 12001 ms', (sim) => sim.expectQuorate(12_001, [0])],
  ['recovery by 13000 ms', (sim) => sim.expectRecovery(1000, 12_000, 20_000)],
  ['recovery by 9000 ms', (sim) => sim.expectRecovery(1000, 8000, 7000)],
  ['convergence by', (sim) => sim.expectConvergence(1000)],
  [
    'the step that waits',
    (sim) =>
      sim.when(
        11_900,
        () => sim.leader < 0,
        () => {},
      ),
  ],
])('a run fails if it ends before %s', (description, plan) => {
  const { violation } = play(sceneWith(plan));
  expect(violation?.rule).toBe('unreached-check');
  expect(violation?.message).toContain(description);
});

test('a run passes once it has made all of its checks', () => {
  const scene = sceneWith((sim) => {
    sim.expectQuorate(12_000, [0]);
    sim.expectFullRecovery(1000, 10_000);
    sim.when(
      11_900,
      () => sim.leader >= 0,
      () => {},
    );
  });
  const { violation, excusedChecks } = play(scene);
  expect(violation).toBeNull();
  expect(excusedChecks).toStrictEqual([]);
});

test('a run that was cut short on purpose may leave checks out', () => {
  const scene = sceneWith((sim) => sim.expectQuorate(11_000, [0]));
  expect(play(scene, 1000).violation).toBeNull();
});

test('a variant with a failover delay fails if it leaves out all calm spells', () => {
  const scene = withRandomFailoverDelay(sceneWith((sim) => sim.expectRecovery(1000, 8000, 11_000)));
  expect(play(scene).violation?.message).toContain('a calm spell at the end of the scene');
});

test('a run reports that it required no recovery after most disks were wiped', () => {
  const scene = sceneWith((sim) => {
    sim.at(3000, () => {
      for (const host of [sim.host(0), sim.host(1)]) {
        host.crash();
        host.wipe();
      }
    });
    sim.expectRecovery(3000, 8000);
  });
  const { violation, excusedChecks } = play(scene);
  expect(violation).toBeNull();
  expect(excusedChecks).toStrictEqual([expect.stringContaining('recovery by 11000 ms')]);
});

test.each([
  [6, 3, 0],
  [6, 4, 1],
  [200, 52, 0],
  [200, 53, 1],
])('if of %i runs, %i skip a check, the suite has %i complaints', (runs, excusedRuns, count) => {
  expect(describeRareChecks(runs, excusedRuns)).toHaveLength(count);
});
