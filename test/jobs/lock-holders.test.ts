// GET /v1/locks/{name}: a lock's recent holders.

import { expect, test } from 'vitest';
import { LockHistory } from '../../src/agent/events/lock-history.ts';
import { answerPeer } from '../../src/api/router.ts';
import { ROUTES } from '../../src/program/agent/layers.ts';
import { serve } from '../support/api-server.ts';
import { fakeAgent } from '../support/fake-agent.ts';
import { heldLease, leasedView, memberView } from '../support/fake-view.ts';

/** A history in which n2 acquired `web` at this time. */
function learnedAt(time: string): LockHistory {
  const history = new LockHistory(
    { earlier: [], aliveAtMs: null, restarts: new Map() },
    () => 4500,
  );
  const event = { type: 'lock-acquired', member: 'n2', lock: 'web', token: 7, reason: '' } as const;
  history.track(event, Date.parse(time));
  return history;
}

test("a host that learned of a takeover late shows the holder's time, if it answers", async () => {
  const happened = '2026-10-01T00:00:00.000Z';
  const learned = '2026-10-01T00:00:11.000Z';
  const holder = fakeAgent({ handle: { lockHistory: learnedAt(happened) } });
  let isAnswering = true;
  const read = async (_: unknown, target: string) =>
    isAnswering ? answerPeer(ROUTES, holder, target) : 'no answer';
  const { requestJson } = await serve(
    fakeAgent({
      members: [memberView('n1'), memberView('n2')],
      view: leasedView(heldLease()),
      handle: { lockHistory: learnedAt(learned), peers: { read, setHandler: () => {} } },
    }),
  );
  expect((await requestJson('GET /v1/locks/web')).turns).toMatchObject([{ startedAt: happened }]);
  isAnswering = false;
  expect((await requestJson('GET /v1/locks/web')).turns).toMatchObject([{ startedAt: learned }]);
});
