// The README's commands: section 3 on three hosts without systemd, sections 1 and 2 pasted into one
// shell, and what a reader may try next.

import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import type { MembersJson, StatusJson } from '../../src/api-types.ts';
import { freePort } from '../support/agents/fleet.ts';
import { newLab } from '../support/agents/lab.ts';
import { exampleOf, shellWords } from '../support/markdown.ts';
import { Netlab } from '../support/netlab/index.ts';
import { PrivateHost } from '../support/programs/private-host.ts';
import { root } from '../support/root.ts';
import { temporaryDir } from '../support/temporary.ts';

/** Section 3's lines, with the addresses of a network lab and without their comments. */
const [NEW_KEY = '', AGENT = '', MEMBERS = '', CURL = ''] = exampleOf('README', '--key-file')
  .replaceAll('10.0.0.', '10.77.0.')
  .replaceAll(/ +#.*/g, '')
  .split('\n');
/** Matches the answer that the README shows, where `…` stands for what it leaves out. */
const SAMPLE_ANSWER = new RegExp(
  `^${exampleOf('README', '"members"')
    .trim()
    .replaceAll('10.0.0.', '10.77.0.')
    .replaceAll(/[[{.]/g, '\\$&')
    .replaceAll('…', '.*')}`,
);

test('three real hosts share a key, form a cluster, and list each other over their sockets', {
  tags: ['hosts', 'mounts', 'curl'],
}, async () => {
  const net = await Netlab.open(3);
  onTestFinished(() => net.close());
  const lab = newLab();
  const argsOf = (line: string): string[] => shellWords(line).slice(1);
  const inDirectory = ['env', `--chdir=${lab.directory}`];
  expect(await lab.run(argsOf(NEW_KEY), inDirectory)).toMatchObject({ code: 0 });

  // Each host has its own name, state directory and /run.
  const agents = [1, 2, 3].map((host) =>
    lab.startCommand(argsOf(AGENT), [
      ...net.onHost(host),
      ...['unshare', '--mount', 'sh', '-c', 'mount -t tmpfs run /run && exec "$@"', 'sh'],
      ...inDirectory,
      `QUORATE_NAME=h${host}`,
      `QUORATE_STATE_DIR=${lab.newStateDir(`h${host}`)}`,
    ]),
  );
  const enter = (pid: number): string[] => [`--target=${pid}`, '--mount'];
  const curlOn = (pid: number): string =>
    String(spawnSync('nsenter', [...enter(pid), ...shellWords(CURL)]).stdout);

  for (const { pid } of agents) {
    await lab.waitFor('curl lists three live voters', () => {
      const { members = [] }: Partial<MembersJson> = JSON.parse(curlOn(pid) || '{}');
      return members.filter(({ state, isVoter }) => state === 'alive' && isVoter).length === 3;
    });
    const { stdout } = await lab.run(argsOf(MEMBERS), ['nsenter', ...enter(pid)]);
    expect(stdout.match(/^\w+/gm)).toEqual(['h1', 'h2', 'h3']);
  }
  await expect.poll(() => curlOn(agents[0]!.pid), { timeout: 60_000 }).toMatch(SAMPLE_ANSWER);
});

test('the manual starts the agents on real hosts in the same way', () => {
  const manualLines = exampleOf('start', '--key-file').replaceAll('10.0.0.', '10.77.0.');
  expect(manualLines.replaceAll(/ +#.*/g, '')).toBe(`${NEW_KEY}\n${AGENT}\n`);
});

/**
 * The shell blocks, and the two commands that are part of a sentence. Only the port and the
 * sockets differ, because other agents may be running on this machine.
 */
async function pastedCommands(directory: string): Promise<string> {
  const [sections] = /^## 1\..*(?=^## 3\.)/ms.exec(readFileSync(join(root, 'README.md'), 'utf8'))!;
  const commands = sections.matchAll(/^```sh\n(.*?)^```$|`((?:alias|kill) .*?)`/gms);
  return [...commands]
    .map(([, block, inline]) => block ?? inline)
    .join('\n')
    .replaceAll(':7001', `:${await freePort('127.0.0.1')}`)
    .replaceAll('/tmp/', `${directory}/`);
}

test('three agents list each other, one fences itself, and two take turns with a lock', async () => {
  const directory = temporaryDir();
  const script = await pastedCommands(directory);
  const shell = spawn('bash', ['-O', 'expand_aliases', '-c', `${script}\nwait`], {
    cwd: root,
    env: { ...process.env, TMPDIR: directory },
    stdio: ['ignore', 'pipe', 'ignore'],
    detached: true,
  });
  onTestFinished(() => {
    if (!shell.stdout.closed) process.kill(-shell.pid!, 'SIGKILL');
  });

  const [output] = await Promise.all([text(shell.stdout), once(shell, 'close')]);
  expectTrialOutput(output);
});

describe.for(['root', 'nobody'] as const)('on a host that has a real agent, %s', (user) => {
  const options = { tags: ['mounts', 'other-users', 'ip', 'slow'] };

  test('can paste the same commands', options, async () => {
    const host = await PrivateHost.boot();
    await host.startRealAgent();
    const script = `exec 2>/dev/null\n${await pastedCommands('/tmp')}\nwait`;
    expectTrialOutput((await host.run(user, script)).output);
  });

  test('can watch the failover of `npm start`', options, async () => {
    const host = await PrivateHost.boot();
    await host.startRealAgent();
    // This is what `npm start` runs, once it has built the program.
    const { child, output, ended } = host.start(
      user,
      'exec node .cache/playground/main.mjs </dev/null',
    );
    await vi.waitFor(() => expect(output()).toMatch(/web stopped on.*starts web/s), 90_000);
    expect((await host.run(user, 'quorate members')).output).toMatch(/^real\t.*\n$/);
    child.kill('SIGINT');
    expect(await ended).toBe(0);
  });
});

/** Checks what the commands of `pastedCommands` have printed on standard output. */
function expectTrialOutput(output: string): void {
  const lines = output.trim().split('\n');
  expect(lines.slice(0, 6).map((line) => line.split('\t', 2).join(' '))).toEqual([
    'a alive',
    'b alive',
    'c alive',
    // The fence has a deadline, but suspicions come later on a busy machine.
    expect.stringMatching(/^a (suspect|alive)$/),
    expect.stringMatching(/^b (suspect|alive)$/),
    'c fenced',
  ]);

  const turns = lines.slice(6).join('\n');
  expect(turns).toMatch(/^(a \d+\nb|b \d+\na) \d+$/);
  const [firstToken, secondToken] = turns.match(/\d+/g)!.map(Number);
  expect(secondToken).toBeGreaterThan(firstToken!);
}

type Name = 'a' | 'b' | 'c';
const NAMES = ['a', 'b', 'c'] as const;

/** Starts the three agents with the README's commands, and waits until they all vote. */
async function readmeAgents() {
  const lab = newLab();
  const script = await pastedCommands(lab.directory);
  const envOf = (name: Name) => [
    'env',
    `TMPDIR=${lab.directory}`,
    `QUORATE_SOCKET=${lab.directory}/${name}.sock`,
  ];
  const start = (name: Name) => {
    const [, words] = new RegExp(`^quorate (agent .*--name ${name} .*) >`, 'm').exec(script)!;
    return lab.startCommand(words!.split(' '), envOf(name));
  };
  const run = (name: Name, ...words: string[]) => lab.run(words, envOf(name));
  const status = async (name: Name): Promise<Partial<StatusJson>> =>
    JSON.parse((await run(name, 'status', '--json')).stdout || '{}');
  const untilVoting = (name: Name, voterCount: number) =>
    lab.waitFor(`${name} is quorate, and one of ${voterCount} voters`, async () => {
      const { id, state, clusterState } = await status(name);
      const voterIds = clusterState?.voters.map((voter) => voter.id) ?? [];
      return state === 'quorate' && voterIds.length === voterCount && voterIds.includes(id!);
    });

  const agents = { a: start('a'), b: start('b'), c: start('c') };
  for (const name of NAMES) await untilVoting(name, 3);
  return { lab, agents, start, run, status, untilVoting };
}

// Without --join, a first creates a cluster of its own, and then starts over to join b and c. It
// used to forget them at that point, and create one cluster after another.
test('each agent returns to the cluster when it is stopped and its command is repeated', {
  tags: 'slow',
}, async () => {
  const { agents, start, status, untilVoting } = await readmeAgents();
  const { clusterId } = await status('a');
  for (const name of NAMES) {
    await agents[name].signalAndWait('SIGTERM');
    start(name);
    await untilVoting(name, 3);
    expect(await status(name)).toMatchObject({ clusterId });
  }
});

test('c continues alone after `voters recover`', { tags: 'slow' }, async () => {
  const { lab, agents, run, untilVoting } = await readmeAgents();
  await Promise.all([agents.a.signalAndWait('SIGKILL'), agents.b.signalAndWait('SIGKILL')]);
  await lab.waitFor(
    'c accepts that a and b are lost',
    async () => (await run('c', 'voters', 'recover', 'a', 'b', '--yes')).code === 0,
  );
  await untilVoting('c', 1);
  // The log is only quiet during the first start.
  expect(agents.c.stdout).toMatch(/"msg":"ended".*"msg":"starting"/s);
});

test('the agents remove their state when they are stopped', { tags: 'slow' }, async () => {
  const { lab, agents } = await readmeAgents();
  const stateDirs = () =>
    readdirSync(lab.directory).filter((name) => name.startsWith('quorate-dev-'));
  expect(stateDirs()).toHaveLength(3);
  await Promise.all(NAMES.map((name) => agents[name].signalAndWait('SIGTERM')));
  expect(stateDirs()).toEqual([]);
});
