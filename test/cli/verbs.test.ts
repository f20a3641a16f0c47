// Each client command with a fake agent: the request, the output, and the exit code.

import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import {
  type Answer,
  ask,
  clusterAnswer,
  eventStream,
  fencedJson,
  memberJson,
  membersJson,
  PLAIN,
  quorateJson,
  replyJson,
  run,
  statusJson,
} from '../support/cli.ts';

describe('members', () => {
  const members = membersJson([
    memberJson({ rttMs: 0.31, zone: 'a' }),
    memberJson({ name: 'n2', state: 'failed', noServices: 'ended', ageMs: 61_000 }),
  ]);

  test('prints a table on a terminal, with this host marked', async () => {
    const { code, out } = await ask('members', members, PLAIN);
    expect(code).toBe(0);
    expect(out).toBe(
      [
        'NAME       STATE   SERVICES  ADDRESS        AGE    RTT    ZONE',
        'n1 (this)  alive   yes       10.0.0.1:7946  180ms  0.3ms  a',
        'n2         failed  no        10.0.0.1:7946  1m     -      -',
        '',
      ].join('\n'),
    );
  });

  test('prints columns separated by tabs without a terminal', async () => {
    const { out } = await ask('members', members);
    expect(out).toBe('n1\talive\t10.0.0.1:7946\t180\t0.31\ta\t-\nn2\tfailed\t10.0.0.1:7946\t61000\t-\t-\tended\n');
  });

  test('prints the JSON of the API with --json', async () => {
    const { out } = await ask('members --json', members);
    expect(JSON.parse(out)).toEqual(members);
    expect(out.split('\n')).toHaveLength(2);
  });

  test('filters by state', async () => {
    const { asked } = await ask('members --state alive', members);
    expect(asked).toEqual(['GET /v1/members?state=alive']);
  });

  test('escapes control characters in zones', async () => {
    const { out } = await ask('members', membersJson([memberJson({ zone: '\u001b[2J\nn9\talive' })]));
    expect(out).toBe('n1\talive\t10.0.0.1:7946\t180\t-\t\\u001b[2J\\nn9\\talive\t-\n');
  });
});

describe('events', () => {
  const events = [
    { id: 17, time: '2026-10-01T00:00:00.000Z', type: 'member-failed', member: 'n2', address: '10.0.0.2:7946', reason: 'silent' },
    { id: 18, time: '2026-10-01T00:00:01.000Z', type: 'lost', count: 3 },
  ];
  test.each([
    [{ type: 'leader-changed', leader: 'n2', token: 14, reason: 'decided' }, 'n2 leads: decided'],
    [{ type: 'leader-changed', leader: null, token: null, reason: 'resigned' }, 'there is no leader: resigned'],
    [{ type: 'record-changed', version: 15, epoch: 4, reason: 'decided' }, 'version 15 of the record: decided'],
  ])('of the cluster say what changed: %j', async (event, text) => {
    const one = eventStream([{ id: 1, time: '', ...event }]);
    expect((await ask('events', one)).out.trimEnd().split('\t').at(-1)).toBe(text);
  });

  test('are sentences on a terminal', async () => {
    const time = `${new Date().toISOString().slice(0, 10)}T12:03:04.567Z`;
    const told = [
      { id: 1_000_000_017, time, type: 'quorate', member: 'web-1', reason: 'a majority of the voters acknowledges this agent' },
      { id: 1_000_000_018, time, type: 'member-joined', member: 'web-2', address: '10.0.0.2:7946', reason: 'heard' },
      {
        id: 1_000_000_019,
        time: '2026-10-01T00:00:00.000Z',
        type: 'member-failed',
        member: 'web-2',
        reason: 'the majority got no heartbeats from it',
      },
    ];
    const { out } = await ask('events', eventStream(told), PLAIN);
    expect(out.split('\n')).toEqual([
      '12:03:04.567  web-1 is quorate: a majority of the voters acknowledges this agent',
      '12:03:04.567  web-2 joined',
      '10-01 00:00   web-2 failed: the majority got no heartbeats from it',
      '',
    ]);
  });

  test('that were lost are reported with the reason', async () => {
    const one = eventStream([{ id: 17, time: '', type: 'lost', reason: 'what came after 99 is not known' }]);
    expect((await ask('events --since 99', one)).out).toContain('\twhat came after 99 is not known\n');
  });

  const stream = eventStream(events);

  test('are those that are stored', async () => {
    const { code, out, asked } = await ask('events --since 16 --type member-failed,lost', stream);
    expect(code).toBe(0);
    expect(asked).toEqual(['GET /v1/events?since=16&type=member-failed%2Clost&follow=false']);
    expect(out).toBe(
      '17\t2026-10-01T00:00:00.000Z\tmember-failed\tn2\t10.0.0.2:7946\tn2 failed: silent\n18\t2026-10-01T00:00:01.000Z\tlost\t-\t-\t3 events are no longer stored\n',
    );
  });

  test('are JSON lines with --json', async () => {
    const { out } = await ask('events --json', stream);
    expect(out).toBe(events.map((event) => `${JSON.stringify(event)}\n`).join(''));
  });

  test('that are followed end with 3 when the agent stops, with a hint', async () => {
    const { code, err } = await ask('events --follow', stream);
    expect(code).toBe(3);
    expect(err).toBe('quorate: the agent ended the stream: it stopped\n  → when it is back: quorate events --follow --since 18\n');
  });
});

describe('wait', () => {
  test('ends immediately if the condition is met', async () => {
    expect((await ask('wait members=3', membersJson(Array(3).fill(memberJson())))).code).toBe(0);
    expect((await ask('wait member=n1', membersJson())).code).toBe(0);
    expect((await ask('wait member=n1 --timeout 0', membersJson())).code).toBe(0);
  });

  test('waits until the condition is met', async () => {
    let alive = 0;
    const answer: Answer = (_request, response) => {
      alive += 1;
      // A host without a session is only heard.
      replyJson(response, membersJson([...Array(alive).fill(memberJson()), memberJson({ sessionNumber: 0 })]));
    };
    const { code, asked } = await ask('wait members=3', answer);
    expect({ code, times: asked.length }).toEqual({ code: 0, times: 3 });
  });

  test.each([
    ['wait quorate --timeout 1ms', statusJson(), 'standing is joining'],
    ['wait quorate --timeout 1ms', fencedJson(), 'standing is fenced: 1 of 5 voters acknowledge it, and a majority is 3'],
    ['wait leader --timeout 1ms', { leader: null }, 'there is no leader'],
    ['wait can-lose=1 --timeout 1ms', fencedJson(), 'standing is fenced'],
    ['wait can-lose=3 --timeout 1ms', quorateJson(), 'at most 2 can be lost'],
    ['wait can-lose=1 --timeout 1ms', quorateJson({ quorum: null }), 'no voter can be lost'],
    ['wait member=n9 --timeout 1ms', membersJson(), 'there is no member with this name'],
    ['wait member=n1 --timeout 1ms', membersJson([memberJson({ state: 'failed' })]), 'it is failed'],
    ['wait members=2 --timeout 1ms', membersJson(), '1 has joined'],
  ])('%s ends with 124 and what holds instead', async (line, document, reason) => {
    const { code, err } = await ask(line, document);
    expect(code).toBe(124);
    expect(err).toMatch(/^quorate: timed out after 1ms waiting for /);
    expect(err).toContain(`: ${reason}\n`);
  });

  test('waits for an agent', async () => {
    const { code, err } = await run('wait members=1 --timeout 150ms', { env: { QUORATE_SOCKET: '/nowhere/q.sock' } });
    expect(code).toBe(124);
    expect(err).toContain('/nowhere/q.sock  no such file');
    expect(err).toContain('→ to create or join a cluster: quorate up');
  });

  test('is not blocked by a hanging agent', async () => {
    const { code } = await ask('wait members=1 --timeout 200ms', () => {});
    expect(code).toBe(124);
  });
});

describe('leave', () => {
  test('of another host makes the cluster forget it', async () => {
    expect(await ask('leave n2', { done: true })).toMatchObject({ code: 0, out: '', asked: ['POST /v1/forget {"name":"n2"}'] });
  });

  test('ends the agent of this host', async () => {
    const asked = ['GET /v1/overview', 'POST /v1/leave'];
    expect(await ask('leave', clusterAnswer(statusJson()))).toEqual({
      ...{ code: 0, out: '', asked },
      err: 'n1 left the cluster; its agent ends\n',
    });
    const alone = await ask('leave', clusterAnswer(statusJson({ clusterId: null })));
    expect(alone).toEqual({ code: 0, out: '', err: 'n1 had not joined a cluster; its agent ends\n', asked });
  });

  test('asks first if a service can run on no other host', async () => {
    const service = { isService: true, state: 'running', forMs: 1, note: '', addresses: [] } as const;
    const work = [
      { ...service, name: 'web', hosts: ['n1'], next: ['n2'] },
      { ...service, name: 'mail', hosts: ['n1'], next: [] },
    ];
    const { code, err, asked } = await ask('leave', clusterAnswer(statusJson(), { work }), { typed: '' });
    expect({ code, asked }).toEqual({ code: 1, asked: ['GET /v1/overview'] });
    expect(err).toMatch(/^mail can run on no other host now/);
    expect((await ask('leave --yes', clusterAnswer(statusJson(), { work }))).code).toBe(0);
  });
});

describe('commands without an agent', () => {
  test('config check validates the settings', async () => {
    expect(await run('config check --name n1')).toMatchObject({ code: 0, out: '' });
    expect((await run('config check', { env: { QUORATE_PROFILE: 'x' } })).code).toBe(78);
  });

  test('config show lists all settings with their sources', async () => {
    const { out } = await run('config show --name a', { env: { QUORATE_ZONE: 'z' } });
    expect(out).toContain('zone\tenvironment QUORATE_ZONE\tz\n');
    expect(out).toContain('name\tflag\ta\n');
    expect(out).toContain('profile\tdefault\tlan\n');
    // The state directory, unless a dev agent creates a temporary one.
    expect(out).toMatch(/^state-dir\tdefault\t\/\S+\/quorate$/m);
    expect((await run('config show --dev')).out).toContain('state-dir\tdefault\t-\n');
    expect((await run('config show --state-dir here')).out).toContain('state-dir\tflag\there\n');
  });

  test('config show --running shows the settings of the running agent', async () => {
    const { out } = await ask('config show --running', { settings: { zone: { value: 'z', from: 'flag' } } });
    expect(out).toBe('zone\tflag\tz\n');
  });

  test('--version prints the version of package.json', async () => {
    const { version } = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8'));
    expect(await run('--version')).toEqual({ code: 0, out: `${version}\n`, err: '' });
  });
});
