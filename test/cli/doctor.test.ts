// `quorate doctor` with an agent that returns the result of its test packets.

import { expect, test } from 'vitest';
import type { DirectionJson } from '../../src/contract.ts';
import { type Answer, ask, memberJson, membersJson, quorateJson, replyJson } from '../support/cli.ts';

test.each([
  ['all packets arrive', 3, 3, []],
  ['a single packet is lost', 2, 3, []],
  ['many packets are lost', 1, 0, ['UDP']],
  ['only large packets are lost', 3, 0, ['MTU']],
  ['nothing arrives', 0, 0, ['UDP']],
])('if %s, it reports this and no other cause', async (_, small, large, wrong) => {
  const passage = (arrived: Partial<DirectionJson>): DirectionJson => ({ tcpMs: 1, problem: null, small: 3, large: 3, ...arrived });
  const answer: Answer = ({ url = '' }, response) => {
    if (url === '/v1/status') replyJson(response, quorateJson({ name: 'h1' }));
    else if (url === '/v1/members') replyJson(response, membersJson([]));
    else replyJson(response, { address: '10.0.0.2:7946', there: passage({ small, large }), back: passage({}) });
  };
  const { out } = await ask('doctor h2', answer);
  const rows = out.split('\n').map((row) => row.split('\t'));
  expect(rows.filter(([verdict]) => verdict === 'wrong').map(([, , subject]) => subject)).toEqual(wrong);
  expect(rows.some(([, host]) => host === 'h2')).toBe(true);
});

test('a problem that ends by itself is no failed check', async () => {
  const problems = [{ host: 'h1', code: 'waiting-for-orphans', message: 'the agent waits for another 900 ms', hint: 'nothing to do; …' }];
  const answer: Answer = ({ url = '' }, response) => {
    if (url === '/v1/status') replyJson(response, quorateJson({ name: 'h1', problems }));
    else if (url === '/v1/members') replyJson(response, membersJson([]));
    else if (url === '/v1/config') replyJson(response, { settings: {} });
    else replyJson(response, { dir: '/var/lib/quorate', writeMs: 3, problem: null });
  };
  expect(await ask('doctor', answer)).toMatchObject({ code: 0, err: 'no problems found\n' });
});

test('an answer of another host in a wrong format is reported', async () => {
  const passage = { tcpMs: 1, problem: null, small: 3, large: 3 };
  const answer: Answer = ({ url = '' }, response) => {
    if (url === '/v1/status') replyJson(response, quorateJson({ name: 'h1' }));
    else if (url === '/v1/members') replyJson(response, membersJson([memberJson({ name: 'h2' })]));
    else if (url.startsWith('/at/h2/')) replyJson(response, { time: 7, problems: 'none' });
    else replyJson(response, { address: '10.0.0.2:7946', there: passage, back: passage });
  };
  const { out, err } = await ask('doctor h2', answer);
  expect([out.split('\n').find((row) => row.startsWith('wrong')), err]).toEqual([
    expect.stringContaining('wrong\th2\tagent\tits answer cannot be read'),
    '1 of 3 checks failed\n',
  ]);
});
