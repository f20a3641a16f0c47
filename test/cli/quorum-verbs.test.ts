// Commands about quorum, lease and fencing, with a fake agent.

import { appendFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { ask, clusterAnswer, fencedJson, quorateJson, refusal, routes, run, statusJson } from '../support/cli.ts';
import { scratchDirectory } from '../support/temporary.ts';

describe('status', () => {
  test('exits with 0 while there is a lease, and with 2 after it has ended', async () => {
    expect((await ask('status -q', quorateJson())).code).toBe(0);
    expect((await ask('status -q', fencedJson())).code).toBe(2);
    expect((await ask('status -q', quorateJson({ lease: { remainingMs: 0, fenceMs: 3000, failMs: 4500, stopMs: 1000 } }))).code).toBe(2);
  });

  test('exits with 3 after two seconds if the agent hangs', async () => {
    const { code, err } = await ask('status -q', () => {});
    expect(code).toBe(3);
    expect(err).toContain('no answer within 2000 ms');
  });

  test('with --min-lease requires a remaining lease', async () => {
    expect((await ask('status -q --min-lease 2000', quorateJson())).code).toBe(0);
    expect((await ask('status -q --min-lease 2s', quorateJson())).code).toBe(0);
    // The remaining time is calculated from the time of the request.
    expect((await ask('status -q --min-lease 2710', quorateJson())).code).toBe(2);
    expect(await ask('status --min-lease 5s', clusterAnswer(quorateJson()))).toMatchObject({
      code: 2,
      err: 'the remaining time of the lease is too short\n',
    });
  });

  test('with --confirm asks a majority', async () => {
    const confirming = await ask('status -q --confirm', quorateJson());
    expect(confirming).toMatchObject({ code: 0, asked: ['POST /v1/confirm', 'GET /v1/status'] });
    const refusing = routes({
      GET: clusterAnswer(quorateJson()),
      POST: refusal(503, { code: 'not-confirmed', detail: 'only 1 of 5 voters answered' }),
    });
    expect(await ask('status --confirm', refusing)).toMatchObject({ code: 2, err: 'not confirmed: only 1 of 5 voters answered\n' });
  });

  test('with --confirm exits with 77 on the read-only socket, like all commands that change something', async () => {
    const refused = refusal(403, { code: 'read-only', detail: 'q-ro.sock answers GET and HEAD only', hint: 'send it to q.sock' });
    const readOnly = routes({ '/v1/status': quorateJson(), '/': refused });
    const told = { code: 77, err: 'quorate: q-ro.sock answers GET and HEAD only\n  → send it to q.sock\n' };
    for (const line of ['status -q --confirm', 'leave', 'run --quorate -- true']) expect(await ask(line, readOnly)).toMatchObject(told);
  });
});

test('`key new` writes only the key, so that `quorate up HOST <FILE` works', async () => {
  const file = join(scratchDirectory(), 'new.key');
  await run(['key', 'new', file]);
  expect(readFileSync(file, 'utf8')).toMatch(/^\S{44}\n$/);
});

test('`key add` sends the key itself, because the agent may not be able to read the file', async () => {
  const file = join(scratchDirectory(), 'new.key');
  await run(['key', 'new', file]);
  const key = readFileSync(file, 'utf8').split(/\s/)[0];
  // The other keys in the file of another host may come from an attacker.
  await run(['key', 'new', `${file}.offered`]);
  appendFileSync(file, readFileSync(`${file}.offered`));
  expect(await ask(`key add ${file}`, { id: 'a1b2c3' })).toMatchObject({ code: 0, asked: [`POST /v1/keys/add {"key":"${key}"}`] });
});

describe('voters', () => {
  test('are listed with the age of their latest acknowledgement', async () => {
    const record = {
      version: 14,
      epoch: 4,
      maxVoters: 7,
      voters: [
        { id: 'a1', name: 'n1', ackAgeMs: 12 },
        { id: 'b2', name: 'n2', ackAgeMs: null },
      ],
    };
    expect((await ask('voters', quorateJson({ record }))).out).toBe('n1\ta1\t12\nn2\tb2\t-\n');
    expect(await ask('voters', statusJson())).toMatchObject({ code: 0, out: '', err: expect.stringContaining('no voters') });
  });

  test.each([
    ['voters add n4', 'POST /v1/voters {"add":"n4"}', 'n4 will be a voter when the voters have decided it. To see when: quorate voters\n'],
    [
      'voters remove n2',
      'POST /v1/voters {"remove":"n2"}',
      'n2 will no longer be a voter when the voters have decided it. To see when: quorate voters\n',
    ],
  ])('%s', async (line, request, words) => {
    expect(await ask(line, { done: true })).toMatchObject({ code: 0, asked: [request], err: words });
  });
});

describe('recover', () => {
  const answer = routes({ GET: fencedJson(), POST: { done: true } });

  test('asks whether the hosts are only cut off, because then all services would run twice', async () => {
    const refused = await ask('recover n2 n3', answer, { typed: 'n' });
    expect(refused).toMatchObject({ code: 1, asked: ['GET /v1/status'], err: expect.stringMatching(/only cut off, .* run twice/) });
    const unanswered = await ask('recover n2 n3', answer);
    expect(unanswered).toMatchObject({ code: 64, asked: ['GET /v1/status'], err: expect.stringContaining('quorate recover n2 n3 --yes') });
    expect((await ask('recover n2 n3', answer, { typed: 'y' })).asked).toHaveLength(2);
  });

  test('sends the names of the lost hosts', async () => {
    const { code, asked, err } = await ask('recover n2 n3 --yes', answer);
    expect([code, asked[1]]).toEqual([0, 'POST /v1/recover {"lost":["n2","n3"]}']);
    expect(err).toContain('continues the cluster without n2, n3');
  });

  test('without names only shows which voters do not answer', async () => {
    const { code, asked, err } = await ask('recover', clusterAnswer(fencedJson()));
    expect([code, asked]).toEqual([64, ['GET /v1/status', 'GET /v1/members']]);
    expect(err).toMatch(/These do not answer: .*\n.*quorate recover/);
  });

  test('is rejected if the majority is not lost', async () => {
    expect(await ask('recover n2', quorateJson())).toMatchObject({ code: 1, asked: ['GET /v1/status'] });
  });
});
