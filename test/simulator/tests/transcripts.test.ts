// Compares a few scenes with their recorded transcripts, so that a change in behavior shows up as a
// readable diff. Update them with `npx vitest run test/simulator/tests/transcripts.test.ts -u`.

import { describe, expect, test } from 'vitest';
import { runScene, transcriptLine } from '../run.ts';

describe('transcripts', () => {
  test.each([
    ['crash-one', 3],
    ['leave', 3],
    ['restart-new-address', 3],
  ])('%s matches its transcript', async (scene, nodes) => {
    const lines: string[] = [];
    const report = runScene(
      { seed: 1, scene, nodes, untilMs: null },
      { narrate: (atMs, who, what) => lines.push(transcriptLine(atMs, who, what)) },
    );
    expect(report.violation).toBeNull();
    await expect(`${lines.join('\n')}\n`).toMatchFileSnapshot(`../../scenarios/${scene}.txt`);
  });
});
