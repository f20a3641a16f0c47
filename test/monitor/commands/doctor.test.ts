// `quorate doctor` against a fake agent that returns canned results for its test packets.

import { expect, test } from 'vitest';
import type { DirectionJson } from '../../../src/monitor/monitor-types.ts';
import {
  memberJson,
  membersJson,
  quorateStatusJson,
  routes,
  runWithAnswer,
} from '../../support/fakes/cli.ts';

const direction = (arrived: Partial<DirectionJson> = {}): DirectionJson => ({
  tcpMs: 1,
  problem: null,
  small: 10,
  large: 10,
  ...arrived,
});
const path = (there: DirectionJson) => ({ address: '10.0.0.2:7946', there, back: direction() });
const ALONE = { '/v1/status': quorateStatusJson({ name: 'h1' }), '/v1/members': membersJson([]) };

test.each([
  ['all packets arrive', 10, 10, []],
  ['a single packet is lost', 9, 10, []],
  ['many packets are lost', 3, 0, ['UDP']],
  ['only large packets are lost', 10, 0, ['MTU']],
  ['all large packets and a small one are lost', 9, 0, ['MTU']],
  ['nothing arrives', 0, 0, ['UDP']],
])('if %s, it reports this and no other cause', async (_, small, large, wrong) => {
  const { out } = await runWithAnswer(
    'doctor h2',
    routes({ ...ALONE, '/': path(direction({ small, large })) }),
  );
  const rows = out.split('\n').map((row) => row.split('\t'));
  expect(rows.filter(([verdict]) => verdict === 'fail').map(([, , subject]) => subject)).toEqual(
    wrong,
  );
  expect(rows.some(([, host]) => host === 'h2')).toBe(true);
});

test.each([
  ['unknown-key', 'compare the keys'],
  ['slow', 'short of CPU'],
])('the hint for the error %s does not depend on its wording', async (errorCode, hint) => {
  const there = direction({ tcpMs: null, problem: 'in other words', errorCode });
  const { out } = await runWithAnswer('doctor h2', routes({ ...ALONE, '/': path(there) }));
  expect(out).toContain(hint);
});

test('a problem that resolves itself does not fail a check', async () => {
  const problems = [
    {
      host: 'h1',
      code: 'waiting-for-session',
      message: 'the last session of h1 has not ended',
      hint: 'wait until then',
    },
  ];
  const disk = { dir: '/var/lib/quorate', writeMs: 3, problem: null };
  const answer = routes({
    ...ALONE,
    '/v1/status': quorateStatusJson({ name: 'h1', problems }),
    '/v1/config': { settings: {} },
    '/v1/cluster': { services: [] },
    '/': disk,
  });

  expect(await runWithAnswer('doctor', answer)).toMatchObject({
    code: 0,
    err: 'no problems found\n',
  });
});

test('a malformed answer from another host is reported', async () => {
  const members = membersJson([memberJson({ name: 'h2' })]);
  const answer = routes({
    ...ALONE,
    '/v1/members': members,
    '/at/h2/': { answeredAt: 7, problems: 'none' },
    '/': path(direction()),
  });
  const { out, err } = await runWithAnswer('doctor h2', answer);
  expect(out.split('\n').find((row) => row.startsWith('fail'))).toEqual(
    expect.stringContaining('fail\th2\tagent\tits answer cannot be read'),
  );
  expect(err).toBe('1 of 3 checks failed\n');
});

test.each(['h1', 'h2'])('a wrong address of %s is named instead of a firewall', async (subject) => {
  const problems = [{ host: 'h1', code: 'address-wrong', subject, message: 'why', hint: 'how' }];
  const answer = routes({
    ...ALONE,
    '/v1/status': quorateStatusJson({ name: 'h1', problems }),
    '/': path(direction({ tcpMs: null, problem: 'no answer' })),
  });
  expect((await runWithAnswer('doctor h2', answer)).out).toBe('fail\th2\tTCP\twhy\thow\n');
});

// The kernel rejects a connection to a broadcast or multicast address, and sends nothing.
test.each([
  ['127.0.0.1', 'h1', /^ok.*web answers h1/m],
  ['127.255.255.255', 'h1', /^fail.*web does not answer h1.*in a cloud/m],
  ['224.0.0.1', 'h1', /^ok.*in another subnet: try it from a client/m],
  ['127.0.0.1', 'h3', /^ok.*not tested: run this on h3/m],
])("a service's address %s is tested by the waiting host %s", async (address, waiting, finding) => {
  const web = { name: 'web', state: 'running', host: 'h2', addresses: [address] };
  const answer = routes({
    ...ALONE,
    '/v1/config': { settings: {} },
    '/v1/cluster': { services: [{ ...web, canRunOn: [waiting] }] },
    '/v1/disk': { dir: '/var/lib/quorate', writeMs: 3, problem: null },
  });
  expect((await runWithAnswer('doctor', answer)).out).toMatch(finding);
});
