import { expect, test } from 'vitest';
import { PLAIN_TERMINAL, quorateStatusJson, routes, runWithAnswer } from '../support/fakes/cli.ts';

const free = { slots: 1, holders: [], lastPeriodAt: null, stopped: null, waiting: [] };
const holder = {
  member: 'n2',
  slot: 1,
  token: 7,
  heldMs: 61_000,
  isSelf: false,
  mayOverrun: false,
};

test('lists each lock with its holder and its waiters', async () => {
  const locks = [
    { ...free, name: 'billing', holders: [holder], waiting: ['n1', 'n3'] },
    { ...free, name: 'mail', stopped: { by: 'anna on n1' } },
  ];
  const answer = routes({ '/v1/locks': { locks }, '/v1/status': quorateStatusJson() });
  expect((await runWithAnswer('locks', answer, PLAIN_TERMINAL)).out).toBe(
    [
      'LOCK     STATE    HOLDER  TOKEN  HELD FOR  WAITING',
      'billing  held     n2      7      1m        n1,n3',
      'mail     stopped  -       -      -         -',
      '',
    ].join('\n'),
  );
});

test('a host without a vote asks the leader who is waiting', async () => {
  const billing = { ...free, name: 'billing', holders: [holder] };
  const status = quorateStatusJson({ leader: { name: 'n2', token: 3, isSelf: false } });
  const answer = routes({
    '/at/n2/v1/locks': { locks: [{ ...billing, waiting: ['n4'] }] },
    '/v1/locks': { locks: [{ ...billing, waiting: null }] },
    '/v1/status': { ...status, quorum: { ...status.quorum, isVoter: false } },
  });
  expect((await runWithAnswer('locks', answer)).out).toBe('billing\theld\tn2\t7\t1m\tn4\n');
});
