// The `quorate status` screen, and `quorate status NAME` for hosts and locks. Services are covered
// in services.test.ts.

import { describe, expect, test } from 'vitest';
import type { LockJson, StatusJson } from '../../../src/api-types.ts';
import type { JobJson, WorkJson } from '../../../src/monitor/monitor-types.ts';
import {
  clusterAnswer,
  clusterJson,
  type FakeApiHandler,
  fencedStatusJson,
  memberJson,
  membersJson,
  PLAIN_TERMINAL,
  quorateStatusJson,
  refusal,
  routes,
  runWithAnswer,
} from '../../support/fakes/cli.ts';

function work(name: string, change: Partial<WorkJson> = {}): WorkJson {
  return {
    name,
    isService: true,
    state: 'running',
    hosts: ['n1'],
    forMs: 60_000,
    note: '',
    addresses: [],
    next: ['n2'],
    ...change,
  };
}

function job(name: string, change: Partial<JobJson> = {}): JobJson {
  return { name, state: 'ok', host: 'n2', ageMs: 61_000, exitCode: 0, ...change };
}

describe('the screen', () => {
  test('shows problems with their next step, hosts, services, locks and jobs', async () => {
    const problem = {
      message: 'n2: the disk is full: this agent may stop',
      hint: 'free some space: df -h /var/lib',
    };
    const members = [
      memberJson({ isLeader: true, isVoter: true }),
      memberJson({ name: 'n2', isVoter: true, state: 'failed', address: '10.0.0.2:7946' }),
    ];
    const overview = {
      tone: 'alarm' as const,
      title: 'mail does not run',
      problems: [problem],
      work: [
        work('mail', {
          state: 'failing',
          hosts: [],
          note: 'failing: failed 3 times on n1, n2: exited with code 127 and some more text',
        }),
        work('web'),
        work('billing', { isService: false, next: [] }),
        work('backup', { isService: false, state: 'done', hosts: [] }),
      ],
      jobs: [job('backup', { state: 'failed', exitCode: 3 })],
    };

    const { code, out } = await runWithAnswer(
      'status',
      clusterAnswer(quorateStatusJson(), overview, members),
      PLAIN_TERMINAL,
    );
    expect(out).toBe(
      [
        'mail does not run',
        'Seen from n1: 3 of 3 voters answer, so the cluster can lose 1 of them.',
        '',
        'n2: the disk is full: this agent may stop',
        '  → free some space: df -h /var/lib',
        '',
        'HOST       STATE   ROLE    RUNS  ADDRESS',
        'n1 (this)  alive   leader  2     10.0.0.1:7946',
        'n2         failed  voter         10.0.0.2:7946',
        '',
        'SERVICE  RUNS ON  UP FOR  CAN RUN ON',
        'mail     failing: failed 3 times on n1, n2: exited with code 127 and some more',
        '         text',
        'web      n1       1m      n2',
        '',
        'LOCK     HELD BY  HELD FOR',
        'billing  n1       1m',
        '',
        'JOB     STATE        HOST  LAST RUN',
        'backup  exit code 3  n2    1m ago',
        '',
        'cluster default, agent 0.1.0 at /run/quorate/quorate.sock',
        '',
      ].join('\n'),
    );
    expect(code).toBe(0);
  });

  test('never prints control characters from other hosts, and uses color only on a terminal', async () => {
    const evil = '\u001b[2J\nweb';
    const overview = {
      work: [work(evil, { hosts: [evil] })],
      jobs: [job(evil)],
      title: `${evil} does not run`,
    };
    const answer = clusterAnswer(quorateStatusJson({ cluster: 'c' }), overview, [
      memberJson({ name: evil, address: evil }),
    ]);
    const { out } = await runWithAnswer('status', answer);

    expect(out).not.toContain('\u001b');
    expect(out).toContain('\\u001b[2J\\nweb');
    expect((await runWithAnswer('status', answer, { isTerminal: true })).out).not.toContain(
      '\u001b[2J',
    );
  });

  test('of a fenced host does not say that it runs services', async () => {
    expect(
      (
        await runWithAnswer(
          'status',
          clusterAnswer(fencedStatusJson(), { work: [work('web')] }),
          PLAIN_TERMINAL,
        )
      ).out,
    ).toContain('HOST       STATE   ADDRESS\nn1 (this)  fenced  10');
  });

  test('lists at most 20 hosts, those with a problem first', async () => {
    const members = Array.from({ length: 50 }, (_, i) =>
      memberJson({ name: `h${i}`, state: i === 49 ? 'failed' : 'alive' }),
    );
    const { out } = await runWithAnswer(
      'status',
      clusterAnswer(quorateStatusJson(), {}, members),
      PLAIN_TERMINAL,
    );
    expect(out).toContain('\nh49 ');
    expect(out).toContain('\nand 30 more: quorate members\n');
  });

  test('of a fleet begins with this host, the voters and the hosts in trouble', async () => {
    const gossipOnly = { isVoter: false, isGossipOnly: true };
    const members = [
      ...Array.from({ length: 50 }, (_, i) =>
        memberJson({ name: `g${i}`, ...gossipOnly, state: i < 25 ? 'stopped' : 'alive' }),
      ),
      memberJson({ name: 'leased', isVoter: false }),
      memberJson({ name: 'n1', isVoter: false }),
      memberJson({ name: 'silent', ...gossipOnly, state: 'suspect' }),
      memberJson({ name: 'voter', isVoter: true }),
    ];
    const { out } = await runWithAnswer(
      'status',
      clusterAnswer(quorateStatusJson(), {}, members),
      PLAIN_TERMINAL,
    );
    expect(out).toMatch(/\nHOST .*\nn1 .*\nvoter .*\nsilent .*\nleased .*\ng25 /);
  });

  test('is complete with --json, and prints a line per change with --watch', {
    tags: 'slow',
  }, async () => {
    const answer = clusterAnswer(quorateStatusJson(), {
      work: [work('web')],
      jobs: [job('backup')],
    });
    expect(JSON.parse((await runWithAnswer('status --json', answer)).out)).toMatchObject({
      state: 'quorate',
      title: 'All is well',
      work: [{ name: 'web' }],
      jobs: [{ name: 'backup' }],
      hosts: [{ name: 'n1' }],
    });

    let count = 0;
    const ending: FakeApiHandler = (request, response, body) => {
      count += 1;
      if (count > 5) response.destroy();
      else clusterAnswer(quorateStatusJson({ uptimeMs: count }))(request, response, body);
    };
    const { code, out } = await runWithAnswer('status --watch --json', ending);
    expect(code).toBe(3);
    expect(out.trimEnd().split('\n').length).toBe(1);
  });
});

describe('status NAME', () => {
  const locks: readonly LockJson[] = [
    {
      name: 'billing',
      slots: 1,
      holders: [
        { member: 'n2', slot: 1, token: 7, heldMs: 61_000, isSelf: false, mayOverrun: false },
      ],
      lastPeriodAt: null,
      stopped: null,
      waiting: ['n1'],
    },
    {
      name: 'backup',
      slots: 1,
      holders: [],
      lastPeriodAt: '2026-10-01T00:00:00.000Z',
      stopped: null,
      waiting: [],
    },
    {
      name: 'paused',
      slots: 1,
      holders: [],
      lastPeriodAt: '2026-10-01T00:00:00.000Z',
      stopped: { by: 'anna on n1', stoppedAt: '2026-10-01T01:00:00.000Z', isRemoved: false },
      waiting: [],
    },
    { name: 'n3', slots: 1, holders: [], lastPeriodAt: null, stopped: null, waiting: [] },
  ];
  const members = membersJson([
    memberJson({ isVoter: true }),
    memberJson({
      name: 'n2',
      isVoter: true,
      state: 'suspect',
      ageMs: 4000,
      address: '10.0.0.2:7946',
    }),
    memberJson({ name: 'n3', state: 'failed', address: '10.0.0.3:7946' }),
  ]);
  const turn = (member: string, token: number, overrides: object = {}) => ({
    member,
    slot: 1,
    token,
    isLost: false,
    exitCode: null,
    startedAt: `2026-10-01T0${token}:00:00.000Z`,
    endedAt: `2026-10-01T0${token}:00:12.000Z`,
    ...overrides,
  });
  const history = {
    name: 'x',
    turns: [turn('n2', 3, { exitCode: 4 }), turn('n3', 2, { isLost: true })],
    takeovers: 1,
    failures: 1,
  };
  const statusOf = async (name: string, status: StatusJson = quorateStatusJson()) => {
    const answer = routes({
      '/v1/cluster': clusterJson(status, {}),
      '/v1/locks/billlng': { ...history, turns: [] },
      '/v1/locks/kubernetes': { ...history, turns: [] },
      '/v1/locks/': history,
      '/v1/locks': { locks },
      '/v1/members': members,
      '/': status,
    });
    return await runWithAnswer(`status ${name}`, answer, PLAIN_TERMINAL);
  };

  test('says that a job was stopped', async () => {
    expect((await statusOf('paused')).out).toContain('was stopped by anna on n1');
  });

  test("shows a lock's holder, its waiting hosts and its previous holders", async () => {
    expect((await statusOf('billing')).out).toBe(
      [
        'the lock billing is held by n2 (token 7, for 1m)',
        '  another host took over once, and a holder failed or stopped once',
        '  waiting: n1',
        '',
        'LAST HOLDERS  SEEN (UTC)           HELD FOR  OUTCOME',
        'n2            2026-10-01 03:00:00  12.0s     exit code 4',
        'n3            2026-10-01 02:00:00  ?         failed or stopped',
        '',
        '→ to move it: quorate move billing n1',
        '',
      ].join('\n'),
    );
    expect((await statusOf('backup')).out).toMatch(/^the job backup last ran on n2, \d+d ago\n/);
  });

  test("shows a host's state and the next step, by name or by address", async () => {
    expect((await statusOf('n2')).out).toMatch(/^n2 has been suspect for \d+d\n/);
    expect((await statusOf('10.0.0.2')).out).toMatch(/^n2 has been suspect for /);
    expect((await statusOf('10.0.0.2:7946')).out).toContain('  it holds the lock billing\n');
    expect((await statusOf('n3')).out).toContain('quorate leave n3\n');

    const problem = {
      code: 'disk-full',
      host: 'n2',
      message: 'the disk is full',
      hint: 'free some space: df -h /srv',
    };
    expect((await statusOf('n2', quorateStatusJson({ problems: [problem] }))).out).toContain(
      '→ n2: the disk is full: free some space: df -h /srv\n',
    );

    // A voter that is not in the member list, for example after a power failure.
    const clusterState = {
      version: 14,
      epoch: 4,
      maxVoters: 7,
      voters: [{ id: 'e5', name: 'n5', ackAgeMs: null }],
    };
    expect(
      (await statusOf('n5', quorateStatusJson({ clusterState, uptimeMs: 180_000 }))).out,
    ).toMatch(/^n5 is a voter, and n1 has received nothing from it/);
  });

  test('shows why this host is fenced, and which voters are silent', async () => {
    const missing = {
      code: 'voters-stopped',
      host: 'n1',
      message: 'n2, n3 were stopped',
      hint: 'start the agents there',
    };
    const { out } = await statusOf('n1', { ...fencedStatusJson(), problems: [missing] });
    expect(out).toMatch(/^n1 has been fenced for \w+: nothing is running here under a lease\n/);
    expect(out).toContain(
      '  n2 had last acknowledged it 3.0s earlier\n  n3 had never acknowledged it\n',
    );
    expect(out).toContain('  1 of 5 voters acknowledge it (3 needed)\n');
    expect(out).toMatch(/\n→ n2, n3 were stopped: start the agents there\n$/);
  });

  test('does not say that a leaving host has yet to join', async () => {
    const { out } = await statusOf('n1', quorateStatusJson({ state: 'leaving' }));
    expect(out).toMatch(/^n1 is leaving\n/);
  });

  test('shows both if a host and a lock share the name', async () => {
    const { out } = await statusOf('n3');
    expect(out).toMatch(/^n3 failed \d+d ago/);
    expect(out).toContain('\n\nnobody holds the lock n3\n');
  });

  test('shows the leader, or why there is none', async () => {
    expect((await statusOf('leader')).out).toBe('n1 (this host) is the leader, with token 12\n');
    expect((await statusOf('leader', fencedStatusJson())).out).toContain(
      'n1 is fenced: without a quorum it cannot know the leader\n',
    );
  });

  test('shows the history of a lock that nobody holds or wants any more', async () => {
    expect((await statusOf('job')).out).toMatch(/^nobody holds the lock job\n.*LAST HOLDERS/s);
  });

  test('suggests a similar name for an unknown one', async () => {
    expect(await statusOf('billlng')).toMatchObject({
      code: 1,
      err: "quorate: no host, service, lock or address is named 'billlng'\n  → did you mean: quorate status billing\n",
    });
    expect((await statusOf('kubernetes')).err).toContain('→ list them: quorate status\n');
    expect((await statusOf('kubernetes', fencedStatusJson())).err).toContain(
      '→ n1 is fenced, so it may not know about it: try again on a quorate host\n',
    );
  });
});

describe('for scripts, status', () => {
  test('exits with 0 while there is a lease, and with 2 after it has ended', async () => {
    expect((await runWithAnswer('status -q', quorateStatusJson())).code).toBe(0);
    expect((await runWithAnswer('status -q', fencedStatusJson())).code).toBe(2);
    expect(
      (
        await runWithAnswer(
          'status -q',
          quorateStatusJson({
            lease: { remainingMs: 0, leaseMs: 3000, failMs: 4500, stopMs: 1000 },
          }),
        )
      ).code,
    ).toBe(2);
  });

  test('exits with 3 after two seconds if the agent hangs', async () => {
    const { code, err } = await runWithAnswer('status -q', () => {});
    expect(code).toBe(3);
    expect(err).toContain('timed out after 2000 ms');
  });

  test('commands that change something exit with 77 on the read-only socket', async () => {
    const refused = refusal(403, {
      code: 'read-only',
      detail: 'q-ro.sock answers GET and HEAD only',
      hint: 'send it to q.sock',
    });
    const readOnly = routes({ '/v1/status': quorateStatusJson(), '/': refused });
    const expected = {
      code: 77,
      err: 'quorate: q-ro.sock answers GET and HEAD only\n  → send it to q.sock\n',
    };
    for (const line of ['leave', 'run --quorate -- true']) {
      expect(await runWithAnswer(line, readOnly)).toMatchObject(expected);
    }
  });
});

// `status -q db && start-db` used to succeed on every host.
test.each(['-q db', 'db --leader', 'db --lock db', '--leader --lock db', '--watch --leader'])(
  '`status %s` is refused, because it would ignore one of its tests',
  async (words) => {
    const { code, err } = await runWithAnswer(`status ${words}`, quorateStatusJson());
    expect(code).toBe(64);
    expect(err).toContain('quorate status -q --lock NAME');
  },
);
