// Plays each scene once, scaled down where necessary; `npm run sim -- --scene=NAME` plays it at
// full size. The longest scenes are left to `npm run sim -- --suite=scenes`.
//
// @module-tag slow

import { expect, test } from 'vitest';
import { runScene } from '../run.ts';
import { SCENES } from '../scenes/index.ts';
import { LONG_SCENES } from '../suite.ts';

const NODES: Readonly<Record<string, number>> = {
  chaos: 4,
  'calm-loss': 5,
};

/** This scene normally simulates a day, but ten minutes is enough here. */
const UNTIL_MS: Readonly<Record<string, number>> = { 'calm-loss': 600_000 };

const short = SCENES.filter(({ name }) => !LONG_SCENES.has(name));

test.each(short.map(({ name, story }) => [name, story] as const))('%s: %s', (name) => {
  const { violation } = runScene({
    seed: 1,
    scene: name,
    nodes: NODES[name] ?? null,
    untilMs: UNTIL_MS[name] ?? null,
  });
  expect(violation, `npm run sim -- --scene=${name} --narrate`).toBeNull();
});
