// What `quorate status` and the page say about pauses.

import { expect, test } from 'vitest';
import { Values } from '../../../src/membership/index.ts';
import { sharePause } from '../../../src/monitor/problems/pauses.ts';
import { asMonotonic, type Command, PROFILES } from '../../../src/quorum/index.ts';
import { serve } from '../../support/fakes/api-server.ts';
import { fakeAgent } from '../../support/fakes/fake-agent.ts';
import { fakeView, heldLease, leasedView, memberView } from '../../support/fakes/fake-view.ts';

type Profile = keyof typeof PROFILES;

/** The overview on n1, after these pauses of n2. */
async function overviewAfter(
  pauses: readonly { ms: number; hoursAgo: number }[],
  profileThen: Profile = 'lan',
  profileNow = profileThen,
) {
  const n2 = { ...memberView('n2'), values: Values.NONE };
  const members = [memberView('n1'), n2];
  const agent = fakeAgent({
    members,
    handle: { problems: () => [] },
    view: { ...leasedView(heldLease()), timings: PROFILES[profileNow] },
  });
  for (const { ms, hoursAgo } of pauses) {
    const now = asMonotonic(agent.nowMs() - hoursAgo * 3_600_000);
    const lastPause = () => ({ ms, endedAt: now, hasCausedFence: false });
    sharePause({
      view: () => fakeView(members, { name: 'n2', timings: PROFILES[profileThen], lastPause }),
      clock: { nowMs: () => now, bootMs: () => now },
      after: () => () => {},
      command: (command: Command) => {
        if (command.kind === 'set-values') n2.values = n2.values.with(command.changes, now);
      },
    });
  }
  return await (await serve(agent)).requestJson('GET /v1/overview');
}

test("last night's longest pause shows on another host with its cure, but is no problem", async () => {
  const overview = await overviewAfter([
    { ms: 1900, hoursAgo: 31 },
    { ms: 1800, hoursAgo: 8 },
    { ms: 1600, hoursAgo: 7 },
  ]);

  expect(overview).toMatchObject({
    tone: 'healthy',
    title: 'All is well',
    problems: [
      {
        message: expect.stringMatching(/^8h.* ago, n2 was paused for at least 1.8 s/),
        hint: expect.stringContaining('quorate profile wan'),
      },
    ],
  });
});

test('a pause is forgotten after a day', async () => {
  expect((await overviewAfter([{ ms: 4000, hoursAgo: 25 }])).problems).toEqual([]);
});

test('a pause is forgotten once a new profile would ride it out', async () => {
  expect((await overviewAfter([{ ms: 5500, hoursAgo: 1 }], 'lan', 'wan')).problems).toEqual([]);
});

test.each([
  [7000, 'lan', 'lan'],
  [7000, 'lan', 'wan'],
  [5000, 'wan', 'wan'],
] as const)(
  'wan is not called the cure for a pause of %i ms under %s, if the profile is now %s',
  async (ms, then, now) => {
    const { problems } = await overviewAfter([{ ms, hoursAgo: 1 }], then, now);
    expect(problems).toMatchObject([
      { hint: expect.stringContaining('no profile rides out more') },
    ]);
  },
);
