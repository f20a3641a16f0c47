// Which agent the commands and the library choose on a host that has both a real agent and a
// `--dev` agent. If any of them took a lock from the `--dev` agent, the work could run twice.

import { describe, expect, test } from 'vitest';
import { PrivateHost, type Script, type User } from '../support/programs/private-host.ts';
import { until } from '../support/until.ts';

const RUN = `quorate run --lock billing -- sh -c 'echo lock from $QUORATE_NODE'`;

/** Returns a command that prints the value of `expression`, or the code of its error. */
function library(expression: string): string {
  return `node --input-type=module -e "
    import { connect } from './dist/index.js';
    const cluster = connect();
    console.log(await ${expression}.catch(({ code }) => code));
    await cluster.close();"`;
}
const LIBRARY_SELF = library('cluster.status().then(({ name }) => name)');
const LIBRARY_LOCK = library(`cluster.locks.request('billing', () => 'granted')`);

function untilPrinted({ output }: Script, text: string): Promise<unknown> {
  return until(
    () => output().includes(text),
    () => `it prints '${text}': ${output()}`,
    40_000,
  );
}

async function startDevAgent(host: PrivateHost, user: User, name = 'dev'): Promise<Script> {
  const agent = host.start(user, `exec quorate agent --dev --log-level info --name ${name}`);
  await untilPrinted(agent, '"msg":"listening"');
  return agent;
}

async function stop({ child, ended }: Script, signal: NodeJS.Signals): Promise<void> {
  child.kill(signal);
  await ended;
}

describe('beside a --dev agent', { tags: ['mounts', 'other-users', 'ip', 'slow'] }, () => {
  test('a user whom the real agent refuses gets no lock, and changes nothing', async () => {
    const host = await PrivateHost.boot();
    await startDevAgent(host, 'nobody');
    await host.startRealAgent();

    expect((await host.run('nobody', 'quorate members')).output).toMatch(/^real\t/);
    expect((await host.run('nobody', LIBRARY_SELF)).output).toBe('real\n');

    const refused = await host.run('nobody', RUN);
    expect(refused.code).toBe(77);
    expect(refused.output).toContain('export QUORATE_SOCKET=/tmp/quorate-65534-dev/quorate.sock');
    expect((await host.run('nobody', LIBRARY_LOCK)).output).toBe('permission-denied\n');
    expect((await host.run('nobody', 'quorate tag a=b --ttl 1m')).code).toBe(77);
    expect((await host.run('nobody', 'quorate failover-delay 1m')).code).toBe(77);

    // Without systemd, the agent's directory is closed to other users.
    await host.run('root', 'chmod 700 /run/quorate');
    expect((await host.run('nobody', 'quorate members')).code).toBe(77);
    expect((await host.run('nobody', LIBRARY_SELF)).output).toBe('permission-denied\n');
  });

  test.for([
    { user: 'root', signal: 'SIGTERM', libraryCode: 'no-socket' },
    { user: 'nobody', signal: 'SIGTERM', libraryCode: 'no-socket' },
    { user: 'nobody', signal: 'SIGKILL', libraryCode: 'refused' },
  ] as const)(
    '$user waits for a real agent that got $signal',
    async ({ user, signal, libraryCode }) => {
      const host = await PrivateHost.boot();
      await startDevAgent(host, user, 'early');
      const real = await host.startRealAgent();
      await host.run('root', 'chmod 755 /run/quorate/quorate-locks');
      await stop(real, signal);
      await startDevAgent(host, user, 'late');

      expect((await host.run(user, 'quorate members')).code).toBe(3);
      expect((await host.run(user, LIBRARY_SELF)).output).toBe(`${libraryCode}\n`);
      const run = host.start(user, RUN);
      await untilPrinted(run, 'waiting: no agent can be reached');

      await host.startRealAgent();
      expect(await run.ended).toBe(0);
      expect(run.output()).toContain('lock from real\n');
    },
  );

  // An agent opens its admin socket a moment before the others. Deleting those prolongs the moment.
  test('a user is told to wait, and is not refused, while the real agent starts', async () => {
    const host = await PrivateHost.boot();
    await host.startRealAgent();
    await host.run(
      'root',
      'cd /run/quorate; chmod 755 quorate-locks; rm quorate-ro.sock quorate-locks/quorate.sock',
    );
    expect((await host.run('nobody', 'quorate members')).code).toBe(3);
    await untilPrinted(host.start('nobody', RUN), 'waiting: no agent can be reached');
  });

  test('an installed agent is meant even if it has not run since the boot', async () => {
    const host = await PrivateHost.boot();
    await startDevAgent(host, 'nobody');
    expect((await host.run('nobody', RUN)).output).toContain('lock from dev\n');
    expect((await host.run('nobody', LIBRARY_LOCK)).output).toBe('granted\n');

    await host.run('root', 'mkdir /etc/quorate && touch /etc/quorate/quorate.toml');
    expect((await host.run('nobody', 'quorate members')).code).toBe(3);
    expect((await host.run('nobody', LIBRARY_SELF)).output).toBe('no-socket\n');
  });

  // quorate passes this variable to services and to the commands of `run`.
  test('QUORATE_SOCKET cannot put a --dev agent in the place of an installed one', async () => {
    const host = await PrivateHost.boot();
    await host.run('root', 'mkdir /etc/quorate && touch /etc/quorate/quorate.toml');
    const { code, output } = await host.run(
      'root',
      'QUORATE_SOCKET=/var/run/quorate/quorate.sock quorate agent --dev -- true',
    );
    expect(output).toContain("is the socket of this host's real agent");
    expect(code).toBe(64);
  });

  test("a cron job finds its user's real agent without XDG_RUNTIME_DIR", async () => {
    const host = await PrivateHost.boot();
    await startDevAgent(host, 'nobody');
    await host.run('root', 'install -d -o nobody /run/user/65534; mkdir /tmp/quorate-65534');
    const real = host.start(
      'nobody',
      `XDG_RUNTIME_DIR=/run/user/65534 exec quorate agent --name real --max-voters 1 \
        --bind 127.0.0.1:7946 --state-dir /tmp/state`,
    );
    await untilPrinted(real, '"msg":"listening"');
    expect((await host.run('nobody', RUN)).output).toContain('lock from real\n');
  });

  test('a program never moves from a real agent that is purged to the --dev one', async () => {
    const host = await PrivateHost.boot();
    await startDevAgent(host, 'root');
    await host.startRealAgent();
    const afterPurge = `cluster.status()
      .then(() => import('node:fs'))
      .then((fs) => fs.rmSync('/run/quorate', { recursive: true }))
      .then(() => cluster.status())
      .then(({ name }) => name)`;
    expect((await host.run('root', library(afterPurge))).output).toBe('no-socket\n');
  });

  test.for(['root', 'nobody'] as const)(
    'the socket of a killed one does not hide the next agent of %s',
    async (user) => {
      const host = await PrivateHost.boot();
      await stop(await startDevAgent(host, user, 'killed'), 'SIGKILL');
      expect((await host.run(user, 'quorate members')).output).toContain(
        'was killed: start it again',
      );

      const next = await startDevAgent(host, user, 'next');
      expect((await host.run(user, 'quorate members')).output).toMatch(/^next\t/);
      expect((await host.run(user, LIBRARY_SELF)).output).toBe('next\n');

      await stop(next, 'SIGKILL');
      await host.startRealAgent();
      expect((await host.run(user, LIBRARY_SELF)).output).toBe('real\n');
    },
  );
});
