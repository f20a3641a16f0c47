// Members that stop, leave or fail, and come back: what the other members show.

import { createSocket } from 'node:dgram';
import { describe, expect, test } from 'vitest';
import { connect } from '../../src/client/http-client.ts';
import { newLab } from '../support/lab.ts';

describe('a member that is gone', () => {
  test('fails after a kill, and returns with a higher session number', async () => {
    const lab = newLab();
    const [n1, n2, n3] = await lab.cluster(3);
    await lab.waitForView([n1, n2!, n3!], { n1: 'alive', n2: 'alive', n3: 'alive' });
    const before = (await n1.member('n3'))!;

    await n3!.kill();
    await lab.waitForView([n1, n2!], { n1: 'alive', n2: 'alive', n3: 'failed' });
    // In the log, this is a warning.
    await lab.waitFor('the log says so', () => /"level":"warn".*"msg":"member-failed"/.test(n1.stdout));

    // Another socket uses its old port, so the agent returns with a new one.
    const [host, port] = before.address.split(':');
    const holder = createSocket('udp4');
    await new Promise<void>((resolve) => {
      holder.bind(Number(port), host, resolve);
    });
    const seed = (await n1.status()).address;
    const again = await lab.start({ name: 'n3', flags: ['--join', seed], bind: n3!.bind, stateDir: n3!.stateDir });
    holder.close();

    await lab.waitForView([n1, n2!, again], { n1: 'alive', n2: 'alive', n3: 'alive' });
    for (const agent of [n1, n2!]) {
      const after = (await agent.member('n3'))!;
      expect(after.id).toBe(before.id);
      expect(after.sessionNumber).toBeGreaterThan(before.sessionNumber);
      expect(after.address).toBe((await again.status()).address);
      expect(after.address).not.toBe(before.address);
    }
  });

  test('exits cleanly when the command of a `quorate run` that hangs was killed', async () => {
    const lab = newLab();
    const [n1] = await lab.cluster(1);
    const run = lab.begin(['run', '--quorate', '--socket', n1.socketPath, '--', 'sh', '-c', 'echo begun; exec sleep 60']);
    await lab.waitFor('the command runs', () => run.stdout.includes('begun'));
    process.kill(run.pid, 'SIGSTOP');
    const { code, stdout } = await n1.stop();
    process.kill(run.pid, 'SIGCONT');
    expect([code, stdout.includes('stopped-uncleanly')]).toEqual([0, false]);
  });

  test('exits although a command does not end, and logs that', async () => {
    const lab = newLab();
    const [n1] = await lab.cluster(1);
    const agent = connect(n1.socketPath);
    const lines = agent.lease('quorate', null, new AbortController().signal, { reports: true });
    let { value } = await lines.next();
    while (value?.type === 'wait') ({ value } = await lines.next());
    // It is alive, but never reports the end of its work.
    const renewing = setInterval(() => void agent.request('POST', '/v1/lease/renew', { client: value!.client }).catch(() => {}), 100);
    const { code, stdout } = await n1.stop();
    clearInterval(renewing);
    expect(code).toBe(0);
    expect(stdout).toMatch(/"level":"error".*a command that ran under its lease may still run.*"msg":"stopped-uncleanly"/);
  });

  test('exits with 0 after a leave, is shown as left, and can return', async () => {
    const lab = newLab();
    const [n1, n2, n3] = await lab.cluster(3);
    await lab.waitForView([n1, n2!, n3!], { n1: 'alive', n2: 'alive', n3: 'alive' });

    const verb = await lab.run(['leave', '--socket', n3!.socketPath]);
    expect(verb.code).toBe(0);
    expect((await lab.endOf(n3!, 'the one that left')).code).toBe(0);
    await lab.waitForView([n1, n2!], { n1: 'alive', n2: 'alive', n3: 'left' });
    // Depending on the time, it also got a vote.
    const events = (await n1.events()).filter(({ member, type }) => member === 'n3' && type.startsWith('member-'));
    expect(events.map(({ type }) => type)).toEqual(['member-joined', 'member-left']);

    const again = await lab.start({ name: 'n3', flags: ['--join', (await n1.status()).address], stateDir: n3!.stateDir });
    await lab.waitForView([n1, n2!, again], { n1: 'alive', n2: 'alive', n3: 'alive' });
  });

  test.each(['SIGTERM', 'SIGINT'] as const)('exits with 0 after %s, and is shown as stopped', async (signal) => {
    const lab = newLab();
    const [n1, n2] = await lab.cluster(2);
    await lab.waitForView([n1, n2!], { n1: 'alive', n2: 'alive' });

    expect((await n2!.signal(signal)).code).toBe(0);
    await lab.waitForView([n1], { n1: 'alive', n2: 'stopped' });
  });
});

describe('two members with one name', () => {
  test('the newer one exits with the address of the other one', async () => {
    const lab = newLab();
    const [n1, n2] = await lab.cluster(2);
    await lab.waitForView([n1, n2!], { n1: 'alive', n2: 'alive' });
    const holder = (await n2!.status()).address;

    const late = lab.launch({ name: 'n2', flags: ['--join', (await n1.status()).address] });
    const { code, stderr } = await lab.endOf(late, 'the later born');
    expect(code).toBe(1);
    expect(stderr).toMatch(
      new RegExp(`^quorate: the name n2 is taken: the agent at ${holder} uses it
  → rename one of the hosts: .* --name NAME .*
$`),
    );

    const id = (await n2!.status()).id;
    for (const agent of [n1, n2!]) {
      const holders = (await agent.members()).filter(({ name, state }) => name === 'n2' && state === 'alive');
      expect(holders).toMatchObject([{ id, address: holder }]);
      expect(JSON.parse((await agent.get('/v1/members/n2')).body)).toMatchObject({ id, address: holder, state: 'alive' });
    }
    expect(n2!.hasEnded).toBe(false);
  });
});
