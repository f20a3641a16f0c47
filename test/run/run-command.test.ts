// `quorate run` with real commands, against the real API of an agent whose lease is simulated.

import { type ChildProcess, execFileSync } from 'node:child_process';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { PROFILES } from '../../src/quorum/index.ts';
import { findHostFeatures } from '../../src/run/child-group.ts';
import { serve } from '../support/fakes/api-server.ts';
import { run, SOCKET_NOTE } from '../support/fakes/cli.ts';
import { fakeAgent } from '../support/fakes/fake-agent.ts';
import { fakePrograms } from '../support/fakes/fake-programs.ts';
import type { FakeLease } from '../support/fakes/fake-view.ts';
import { heldLease, leasedView } from '../support/fakes/fake-view.ts';
import {
  bundleChild,
  captureOutput,
  signalTree,
  startChild,
  startProgram,
  waitForExit,
} from '../support/programs/child.ts';
import { childrenOf, isAlive, isSleeping } from '../support/programs/proc.ts';
import { GUARD_SHELLS, pathWithShell } from '../support/programs/shells.ts';
import { scratchDirectory } from '../support/temporary.ts';
import { until } from '../support/until.ts';

/**
 * An agent with the local profile's T_stop of 300 ms, but a longer lease in case this machine is
 * busy.
 */
async function agentWith(overrides: Partial<FakeLease> = {}) {
  const lease = heldLease({ remainingMs: 2000, ...overrides });
  const view = Object.defineProperty(leasedView(lease), 'timings', {
    value: PROFILES.local,
    enumerable: true,
  });
  const agent = fakeAgent({ view });
  const served = await serve(agent);
  const stopOutcomes: boolean[] = [];
  const fence = (): void => {
    lease.remainingMs = 0;
    lease.state = 'fenced';
    agent.leases.stop({ sessionNumber: lease.sessionNumber, stopMs: 300 }, (areDead) =>
      stopOutcomes.push(areDead),
    );
  };
  return { lease, stopOutcomes, fence, ...served };
}

function runAt(path: string, words: readonly string[]) {
  return run(['run', '--socket', path, ...words], { env: { PATH: process.env.PATH ?? '' } });
}

/** A script that sets its traps, writes its process id, and then runs `text`. */
function script(
  text: string,
  traps = ':',
): { readonly words: readonly string[]; readonly pidFile: string; pid(): number } {
  const pidFile = join(scratchDirectory(), 'pid');
  return {
    words: [
      'sh',
      '-c',
      `${traps}; echo $$ > ${pidFile}.new && mv ${pidFile}.new ${pidFile}; ${text}`,
    ],
    pidFile,
    pid: () => Number(readFileSync(pidFile, 'utf8')),
  };
}

/** Starts `run` with these flags, and waits until its script runs. */
async function running(path: string, flags: readonly string[], text: string, traps?: string) {
  const child = script(text, traps);
  const ran = runAt(path, [...flags, '--', ...child.words]);
  await until(() => existsSync(child.pidFile), 'the child runs');
  return { child, ran };
}

const ADVICE = '  → the command only runs on the leader, so start it on every voter\n';
const SEE_WHY = '  → to see why: quorate status\n';
const FOREVER = 'while :; do sleep 0.02; done';
const STUBBORN = [FOREVER, 'trap "" TERM'] as const;

/** The process ids of running processes with this word on their command line. */
function processesWith(word: string): number[] {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map(Number)
    .filter((pid) => {
      try {
        return (
          readFileSync(`/proc/${pid}/cmdline`, 'latin1').split('\0').includes(word) && isAlive(pid)
        );
      } catch {
        return false;
      }
    });
}

function guardOf(runner: ChildProcess): number | undefined {
  return processesWith('guard').find((pid) => childrenOf(runner.pid).includes(pid));
}

let sleepCount = 0;

/**
 * A unique sleep duration, by which we can find the process. Any that are still asleep when the
 * test ends are killed.
 */
function uniqueSleepSeconds(): string {
  sleepCount += 1;
  const seconds = `60.${process.pid}${sleepCount}`;
  onTestFinished(() => {
    for (const pid of processesWith(seconds)) process.kill(pid, 'SIGKILL');
  });
  return seconds;
}

function asUser(user: number | undefined): { uid?: number; gid?: number } {
  return user === undefined ? {} : { uid: user, gid: user };
}

/** How many times we kill `run`, at a different moment each time. */
const KILLS = Number(process.env.KILLS ?? 6);

describe('run', () => {
  test('returns the exit code of its command, which gets its environment', async () => {
    const { path, agent } = await agentWith();
    const out = join(scratchDirectory(), 'out');
    const command = `echo "$QUORATE_NODE $QUORATE_SOCKET $QUORATE_TOKEN $1" > ${out}; exit 7`;
    const words = ['--leader', '--', 'sh', '-c', command, 'sh', '--verbose'];
    expect(await runAt(path, words)).toEqual({ code: 7, out: '', err: '' });
    expect(readFileSync(out, 'utf8')).toBe(`n1 ${path} 12 --verbose\n`);
    expect(agent.leases.clientCount).toBe(0);
  });

  test('waits for the lease, and prints the reason', async () => {
    const { path, lease, agent } = await agentWith({ remainingMs: 0, state: 'fenced' });
    const ran = runAt(path, ['--quorate', '--', 'sh', '-c', '[ -z "$QUORATE_TOKEN" ]']);
    await until(() => agent.leases.clientCount === 1, 'it has registered');
    lease.state = 'quorate';
    lease.remainingMs = 20_000;
    agent.leases.reevaluate();
    expect(await ran).toEqual({
      code: 0,
      out: '',
      err: `quorate: waiting: n1 has lost its lease\n${SEE_WHY}${SOCKET_NOTE}`,
    });
  });

  test('waits while an operator has stopped the lock, and ends with --if-free', async () => {
    const stop = { value: '', by: 'anna on n3', sinceS: 1 };
    const locks = () => [{ name: 'a', slots: 1, holders: [], begunS: null, stop, waiting: null }];
    const { path } = await serve(fakeAgent({ view: { ...leasedView(heldLease()), locks } }));
    const { code, err } = await runAt(path, ['--lock', 'a', '--timeout', '800ms', '--', 'true']);
    expect(code).toBe(124);
    expect(err).toEqual(
      expect.stringContaining(
        'quorate: waiting: anna on n3 stopped the lock a\n  → to start it again: ',
      ),
    );
    expect(err).toContain(`quorate start a\n${SOCKET_NOTE}`);
    expect(await runAt(path, ['--lock', 'a', '--if-free', '--', 'true'])).toEqual({
      code: 0,
      out: '',
      err: '',
    });
  });

  test('prints a new reason for waiting', async () => {
    const { path, lease, agent } = await agentWith({
      leader: { name: 'n2', token: 12, isSelf: false },
    });
    const ran = runAt(path, ['--leader', '--', 'true']);
    await until(() => agent.leases.clientCount === 1, 'it has registered');

    lease.leader = null;
    agent.leases.reevaluate();
    lease.leader = { name: 'n1', token: 13, isSelf: true };
    agent.leases.reevaluate();
    expect(await ran).toEqual({
      code: 0,
      out: '',
      err: `quorate: waiting: n2 is the leader\n${ADVICE}quorate: waiting: there is no leader\n${SEE_WHY}${SOCKET_NOTE}`,
    });
  });

  test('exits with 128 plus the signal if its command is killed', async () => {
    const { path } = await agentWith();
    expect((await runAt(path, ['--quorate', '--', 'sh', '-c', 'kill -KILL $$'])).code).toBe(137);
  });

  test('stops its command when the lease is revoked, and kills it if necessary', async () => {
    const { path, fence, stopOutcomes, agent } = await agentWith();
    const recordEnd = vi.spyOn(agent.leases, 'recordEnd');
    const { child, ran } = await running(path, ['--quorate', '--once'], ...STUBBORN);
    fence();
    expect(stopOutcomes).toEqual([]);
    const { code, err } = await ran;
    expect(code).toBe(124);
    expect(isAlive(child.pid())).toBe(false);
    expect(err).toBe(
      `quorate: stopped 'sh', quorum was lost: n1 has lost its lease\n  → quorate events --since 1h shows what happened, and quorate status what to do\n${SOCKET_NOTE}`,
    );
    expect(stopOutcomes.at(-1)).toBe(true);
    expect(recordEnd.mock.lastCall?.[1]).toMatchObject({ wasLost: true });
  });

  test('waits for the next lease after a lost one, and restarts its command', async () => {
    const { path, fence, lease, agent } = await agentWith();
    const { child, ran } = await running(path, ['--quorate'], FOREVER, 'trap "exit 9" TERM');
    const first = child.pid();
    rmSync(child.pidFile);
    fence();
    await until(
      () => agent.leases.clientCount === 1 && agent.leases.runningCount === 0,
      'it waits again',
    );
    expect(isAlive(first)).toBe(false);

    // The agent's next session.
    Object.assign(lease, {
      sessionNumber: lease.sessionNumber + 1,
      state: 'quorate',
      remainingMs: 20_000,
    });
    agent.leases.reevaluate();
    await until(() => existsSync(child.pidFile), 'another child runs');

    process.emit('SIGTERM');
    const { code, err } = await ran;
    expect(code).toBe(9);
    expect(err).toBe(
      `quorate: stopped 'sh', quorum was lost: n1 has lost its lease\n  → quorate events --since 1h shows what happened, and quorate status what to do\n${SOCKET_NOTE}quorate: waiting: n1 has lost its lease\n${SEE_WHY}`,
    );
  });

  test('stops its command at the deadline without an agent', async () => {
    const { path, server } = await agentWith();
    const { child, ran } = await running(path, ['--leader', '--once'], ...STUBBORN);
    await server.close();
    const { code, err } = await ran;
    expect(code).toBe(124);
    expect(isAlive(child.pid())).toBe(false);
    expect(err).toBe(
      `quorate: stopped 'sh', leadership was lost: no agent answered at ${path}: there is no such file\n  → quorate events --since 1h shows what happened, and quorate status what to do\n${SOCKET_NOTE}`,
    );
  });

  test('continues if the same agent returns in time', async () => {
    const { path, agent, server } = await agentWith();
    const stop = join(scratchDirectory(), 'stop');
    const { ran } = await running(
      path,
      ['--quorate'],
      `until [ -e ${stop} ]; do sleep 0.02; done; exit 5`,
    );
    await server.close();
    const { server: again } = await serve(agent, {}, path);
    await until(() => again.streamCount + again.connectionCount > 0, 'it is connected again');
    await until(() => agent.leases.runningCount === 1, 'its lease is known');
    writeFileSync(stop, '');
    expect((await ran).code).toBe(5);
  });

  test('stops its command if the agent was restarted', async () => {
    const first = await agentWith();
    const { child, ran } = await running(first.path, ['--quorate', '--once'], ...STUBBORN);
    await first.server.close();
    await serve(
      fakeAgent({ view: leasedView(heldLease({ sessionNumber: 1_790_000_000_001 })) }),
      {},
      first.path,
    );
    const { code } = await ran;
    expect(code).toBe(124);
    expect(isAlive(child.pid())).toBe(false);
  });

  test('keeps waiting during a restart of the agent', async () => {
    const first = await agentWith({ remainingMs: 0 });
    const ran = runAt(first.path, ['--quorate', '--', 'true']);
    await until(() => first.agent.leases.clientCount === 1, 'it has registered');
    await first.server.close();
    await serve(fakeAgent({ view: leasedView(heldLease()) }), {}, first.path);
    expect((await ran).code).toBe(0);
  });

  // On a machine that runs an agent as a service, `run` would find that one first.
  test('does not switch to another agent while its own restarts', {
    tags: ['slow', 'no-agent'],
  }, async () => {
    const serveIn = async (runtime: string, remainingMs: number) => {
      mkdirSync(join(runtime, 'quorate'), { recursive: true });
      const agent = fakeAgent({ view: leasedView(heldLease({ remainingMs })) });
      const { server } = await serve(agent, {}, join(runtime, 'quorate', 'quorate.sock'));
      return { agent, server };
    };
    const own = scratchDirectory();
    const other = scratchDirectory();
    const first = await serveIn(own, 0);
    const second = await serveIn(other, 1_000);
    const env = { PATH: process.env.PATH ?? '', XDG_RUNTIME_DIR: own };
    const ran = run(['run', '--quorate', '--timeout', '3s', '--', 'true'], { env });
    await until(() => first.agent.leases.clientCount === 1, 'it has registered');

    // A new search would find the other agent from now on.
    env.XDG_RUNTIME_DIR = other;
    await first.server.close();
    expect(await ran).toMatchObject({
      code: 124,
      err: expect.stringContaining(`${own}/quorate/quorate.sock`),
    });
    expect(second.agent.leases.clientCount).toBe(0);
  });

  test('also stops processes in other process groups, such as those of `timeout`', async () => {
    const { path, fence, stopOutcomes } = await agentWith();
    const inner = join(scratchDirectory(), 'inner');
    const child = script(
      `timeout 60 sh -c 'echo $$ > ${inner}.new; mv ${inner}.new ${inner}; ${FOREVER}'`,
    );
    const ran = runAt(path, ['--quorate', '--once', '--', ...child.words]);
    await until(() => existsSync(inner), 'it runs');
    fence();
    expect((await ran).code).toBe(124);
    expect(isAlive(Number(readFileSync(inner, 'utf8')))).toBe(false);
    expect(stopOutcomes).toEqual([true]);
  });

  test('gives a logger time to write the last output', async () => {
    const { path } = await agentWith();
    const log = join(scratchDirectory(), 'log');
    const logger = `while read -r line; do sleep 0.01; echo "$line" >> ${log}; done`;
    const words = [
      'sh',
      '-c',
      `(for i in 1 2 3 4 5 6 7 8 9; do echo $i; done; echo last words) | (${logger}) & exit 3`,
    ];
    expect((await runAt(path, ['--quorate', '--', ...words])).code).toBe(3);
    expect(readFileSync(log, 'utf8')).toMatch(/last words\n$/);
  });

  test('can be interrupted while it waits', async () => {
    const { path, agent } = await agentWith({ remainingMs: 0 });
    const ran = runAt(path, ['--leader', '--', 'true']);
    await until(() => agent.leases.clientCount === 1, 'it has registered');
    process.emit('SIGINT');
    expect((await ran).code).toBe(130);
    // The agent notices it a moment later, when the connection closes.
    await until(() => agent.leases.clientCount === 0, 'it is registered no more');
  });

  test('forwards signals to its command', async () => {
    const { path } = await agentWith();
    const { ran } = await running(path, ['--quorate'], FOREVER, 'trap "exit 9" TERM');
    process.emit('SIGTERM');
    expect(await ran).toMatchObject({ code: 9, err: '' });
  });

  test("spares a server's workers when it forwards SIGHUP", async () => {
    const { path } = await agentWith();
    const traps = `sleep 60 & worker=$!; trap 'kill $worker; wait $worker; exit $?' HUP`;
    const { ran } = await running(path, ['--quorate'], FOREVER, traps);
    process.emit('SIGHUP');
    // The worker has died of the server's SIGTERM, rather than of SIGHUP.
    expect((await ran).code).toBe(143);
  });

  test('leaves it to a server to stop its workers, and only terminates those that outlive it', async () => {
    const { path } = await agentWith();
    const ready = join(scratchDirectory(), 'ready');
    const server = `
      const worker = require('node:child_process').spawn('sleep', ['60']);
      worker.on('exit', () => process.exit(1));
      process.on('SIGTERM', () => setTimeout(() => process.exit(0), 300));
      require('node:fs').writeFileSync(process.argv[1], '');`;
    const ran = runAt(path, ['--quorate', '--', process.execPath, '-e', server, ready]);
    await until(() => existsSync(ready));
    process.emit('SIGTERM');
    expect(await ran).toMatchObject({ code: 0, err: '' });
  });

  // If it counted as work, it would outlast the grace, and `run` would kill it and fail.
  test("does not take gpg's agent for unfinished work", { tags: 'cgroups' }, async () => {
    const { path } = await agentWith();
    const helper = join(scratchDirectory(), 'gpg-agent');
    const line = `cp "$(command -v sleep)" ${helper}; setsid ${helper} 60 &`;
    const ran = await runAt(path, ['--quorate', '--grace', '10s', '--', 'sh', '-c', line]);
    expect(ran).toMatchObject({ code: 0, err: '' });
  });

  test('gives up after its timeout', async () => {
    const { code, err } = await run('run --quorate --timeout 500ms -- true', {
      env: { QUORATE_SOCKET: '/nowhere/q.sock', PATH: '/bin:/usr/bin' },
    });
    expect(code).toBe(124);

    // Printed once, with the path that was tried, and again at the end with the next step.
    const start =
      'to create or join a cluster: quorate up, or without systemd, quorate agent --join HOST. To try it out: quorate agent --dev';
    expect(err.split('\n').slice(0, 2)).toEqual([
      'quorate: waiting: no agent can be reached',
      '  /nowhere/q.sock  no such file (from QUORATE_SOCKET)',
    ]);
    expect(err.split('\n').slice(2)).toEqual([
      `  → ${start}`,
      'quorate: run: timed out waiting for --quorate: no agent can be reached',
      `  → ${start}`,
      '',
    ]);
  });

  test('with --if-free gives up after a minute without a quorum, so that cron jobs do not pile up', async () => {
    const { path } = await agentWith({ remainingMs: 0, state: 'fenced' });
    const wait = globalThis.setTimeout;
    const minutes = vi
      .spyOn(globalThis, 'setTimeout')
      .mockImplementation(((callback: () => void, ms: number) =>
        wait(callback, ms === 60_000 ? 100 : ms)) as typeof setTimeout);
    onTestFinished(() => minutes.mockRestore());
    const { code, err } = await runAt(path, ['--lock', 'backup', '--if-free', '--', 'true']);
    expect(code).toBe(124);
    expect(err).toEqual(expect.stringContaining('timed out waiting for --lock backup'));
  });

  test('suggests a command after a timeout', async () => {
    const { path } = await agentWith({ leader: { name: 'n2', token: 12, isSelf: false } });
    const { code, err } = await runAt(path, ['--leader', '--timeout', '800ms', '--', 'true']);
    expect(code).toBe(124);
    expect(err).toBe(
      `quorate: waiting: n2 is the leader\n${ADVICE}quorate: run: timed out waiting for --leader: n2 is the leader\n  → to see why: quorate status leader\n${SOCKET_NOTE}`,
    );
  });

  test('is rejected on the read-only socket', async () => {
    const agent = fakeAgent({ view: leasedView(heldLease()) });
    const { path } = await serve(agent, { access: 'read-only' });
    const { code, err } = await runAt(path, ['--quorate', '--', 'true']);
    expect(code).toBe(77);
    expect(err).toEqual(expect.stringContaining('does not answer /v1/lease'));
  });

  test.each([
    [
      'no-such-program',
      127,
      'command not found',
      'use a path, such as ./worker; or check: echo $PATH',
    ],
    ['/no/such/program', 127, 'there is no file /no/such/program', 'check: ls -l /no/such'],
    ['/etc/passwd/x', 127, 'there is no file /etc/passwd/x', 'check: ls -l /etc/passwd'],
    [
      '/etc/passwd',
      126,
      '/etc/passwd is not executable',
      'if it is a program: chmod +x /etc/passwd',
    ],
    ['/tmp', 126, '/tmp is not a file', 'name a program'],
  ])('cannot run %s, and exits with %i', async (name, code, reason, hint) => {
    const err = `quorate: run: cannot run '${name}': ${reason}\n  → ${hint}\n`;
    expect(await runAt('/nowhere', ['--quorate', '--', name])).toEqual({ code, out: '', err });
  });

  test.each([
    ['run', 'choose one of --lock NAME, --leader or --quorate'],
    ['run --leader', 'there is no command'],
    ['run -- true', 'choose one of --lock NAME, --leader or --quorate'],
    ['run --leader --quorate -- true', 'choose just one of --quorate, --leader and --lock'],
    ['run --leader --grace soon -- true', "--grace: 'soon' is not a time"],
    ['run --leader --grace 11s -- true', '--grace above 10s needs --lock'],
    ['run --lock a --grace 61m -- true', "--grace: '61m' is out of range"],
    ['run --lock a --every 32d -- true', "--every '32d' is not valid"],
    ['run --lock a --every 0 -- true', "--every '0' is not valid"],
    ['run --lock a --every 1h --slots 2 -- true', '--every needs a --lock with one slot'],
    ['run --lock leader -- true', "the lock 'leader' always belongs to the leader"],
  ])('%s is a usage error', async (line, reason) => {
    const { code, err } = await run(line, { env: { PATH: '/bin:/usr/bin' } });
    expect(code).toBe(64);
    expect(err).toEqual(expect.stringContaining(`quorate: run: ${reason}\n  → `));
  });
});

const isRoot = process.getuid?.() === 0;
const { parentCgroup } = findHostFeatures();
const NOBODY = 65534;
/** The bundled CLI, for tests that need `run` as a separate process. */
let cliPath = '';
beforeAll(async () => {
  cliPath = await bundleChild('cli', scratchDirectory());
});

test.each([
  ['have left the session', 'setsid sleep $mark & wait'],
  [
    'are in another cgroup of a login session',
    `echo $$ >${parentCgroup}/cgroup.procs; trap "" TERM; while :; do sleep $mark; done`,
  ],
])('with a cgroup, processes are killed even if they %s', { tags: 'cgroups' }, async (_, text) => {
  const { path, fence } = await agentWith();
  const mark = uniqueSleepSeconds();
  const { ran } = await running(path, ['--quorate', '--once'], `mark=${mark}; ${text}`);
  await until(() => processesWith(mark).length > 0, 'it runs');
  fence();
  expect((await ran).code).toBe(124);
  expect(processesWith(mark)).toEqual([]);
});

test("if the kernel fence's loader hangs, the command starts, and run says so", {
  tags: ['cgroups', 'slow'],
}, async () => {
  const { path } = await agentWith();
  fakePrograms({ perl: 'while read -r _; do :; done' });
  const { code, err } = await runAt(path, ['--quorate', '--', 'sh', '-c', 'exit 7']);
  expect(code).toBe(7);
  expect(err).toContain('the packet filter that enforces the lease is not working');
});

test('the command gets environment variables with dots in their names', async () => {
  const { path } = await agentWith();
  const env = { PATH: process.env.PATH ?? '', 'spring.profile': 'a b=c' };
  const words = [
    'run',
    '--quorate',
    '--socket',
    path,
    '--',
    process.execPath,
    '-p',
    'process.exit(process.env["spring.profile"].length)',
  ];
  expect((await run(words, { env })).code).toBe(5);
});

const CONTAINMENTS = [
  { where: parentCgroup === null ? 'without a cgroup' : 'with a cgroup', user: undefined },
  // Only root can create a cgroup.
  ...(isRoot && parentCgroup !== null ? [{ where: 'without a cgroup', user: NOBODY }] : []),
];

/** Starts `quorate run --quorate` for this command, as a separate process. */
function startRunAs(
  user: number | undefined,
  shell: string,
  path: string,
  ...words: readonly string[]
) {
  chmodSync(dirname(path), 0o755);
  chmodSync(path, 0o666);
  return startChild(cliPath, ['run', '--quorate', '--socket', path, '--', ...words], {
    stdio: ['ignore', 'ignore', 'pipe'],
    env: { ...process.env, PATH: pathWithShell(shell) },
    ...asUser(user),
  });
}

test.each(CONTAINMENTS)(
  'run only warns about daemons on a terminal, $where',
  { tags: 'slow' },
  async ({ user }) => {
    const { path } = await agentWith();
    const outputAfterExit = async (run: ChildProcess): Promise<string> => {
      const output = captureOutput(run);
      expect(await waitForExit(run)).toBe(0);
      return output();
    };
    expect(await outputAfterExit(startRunAs(user, 'bash', path, 'true'))).toBe('');

    const typed = `${process.execPath} ${cliPath} run --quorate --socket ${path} -- true`;
    const terminal = startProgram('script', ['-qec', typed, '/dev/null'], {
      stdio: ['ignore', 'pipe', 'inherit'],
      ...asUser(user),
    });
    expect((await outputAfterExit(terminal)).includes('daemons can outlive the lease')).toBe(
      user !== undefined || parentCgroup === null,
    );
  },
);

describe.each(
  GUARD_SHELLS.flatMap((shell) => CONTAINMENTS.map((containment) => ({ ...containment, shell }))),
)('a runner that is killed, $where and with $shell,', { tags: 'slow' }, ({ user, shell }) => {
  const startRun = (path: string, ...words: string[]) => startRunAs(user, shell, path, ...words);

  test('kills its command with all child processes', async () => {
    const direct = uniqueSleepSeconds();
    const other = uniqueSleepSeconds();
    // `timeout` starts its own process group.
    const { path } = await agentWith();
    const runner = startRun(
      path,
      'sh',
      '-c',
      `timeout 60 sh -c 'trap "" HUP TERM; sleep ${other}' & sleep ${direct}`,
    );
    await until(() => [direct, other].every((mark) => processesWith(mark).length > 0), 'both run');

    runner.kill('SIGKILL');
    await until(
      () => [direct, other].every((mark) => processesWith(mark).length === 0),
      'both are gone',
    );
  });

  test('kills its command even if no process can be started any more', async () => {
    const mark = uniqueSleepSeconds();
    const { path } = await agentWith();
    const runner = startRun(path, 'sh', '-c', `sleep ${mark} & wait`);
    await until(() => processesWith(mark).length > 0, 'it runs');
    // This limit doesn't bind root.
    execFileSync('prlimit', ['--nproc=0', `--pid=${guardOf(runner)}`], asUser(user));
    runner.kill('SIGKILL');
    await until(() => processesWith(mark).length === 0, 'it is gone');
  });

  test('or merely paused, has its command ended along with the lease', async () => {
    const mark = uniqueSleepSeconds();
    const { path, agent, fence } = await agentWith();
    const runner = startRun(path, 'sh', '-c', `trap "" TERM; sleep ${mark} & wait; sleep ${mark}`);
    await until(() => processesWith(mark).length > 0, 'it runs');

    runner.kill('SIGSTOP');
    await until(
      () => processesWith(mark).length === 0,
      'it is gone, and nobody else may have begun',
      10_000,
    );
    expect(agent.leases.runningCount).toBe(1);

    fence();
    runner.kill('SIGCONT');
    await until(
      () => agent.leases.runningCount === 0,
      'it says that its command is dead, and waits for its next turn',
    );
    expect(runner.exitCode).toBe(null);
  });

  test('at any point during startup leaves no process behind', {
    tags: 'slow',
    timeout: 60_000 + KILLS * 2000,
  }, async () => {
    const mark = uniqueSleepSeconds();
    for (let round = 0; round < KILLS; round++) {
      const { path, agent, lease } = await agentWith({ remainingMs: 0, state: 'fenced' });
      const runner = startRun(path, 'sleep', mark);
      await until(() => agent.leases.clientCount === 1, 'it waits');

      const earlier = childrenOf(runner.pid);
      Object.assign(lease, { remainingMs: 500, state: 'quorate' });
      agent.leases.reevaluate();
      // `run` starts two processes. Each round kills it a little later.
      const next = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

      while (childrenOf(runner.pid).length <= earlier.length + (round % 2)) await next();
      const killAtMs = performance.now() + round / 5;
      while (performance.now() < killAtMs) await next();
      runner.kill('SIGKILL');
      await waitForExit(runner);
    }

    await until(() => processesWith(mark).length === 0, 'nothing is left of any');
  });

  test('waits for the next lease if the guard killed the command', async () => {
    const mark = uniqueSleepSeconds();
    const { path, agent } = await agentWith();
    // As a word of its own, the mark would also match `run`, before anything has started.
    const runner = startRun(path, 'sh', '-c', `exec sleep ${mark}`);
    await until(() => processesWith(mark).length > 0, 'it runs');

    const [first] = processesWith(mark);
    const guard = guardOf(runner)!;
    // A guard that is stopped before it has read its deadline would start counting when it wakes.
    await until(() => isSleeping(guard), 'the guard waits');

    process.kill(guard, 'SIGSTOP');
    const stoppedAtMs = performance.now();
    await until(() => performance.now() - stoppedAtMs > 2500, 'its time is over');

    process.kill(guard, 'SIGCONT');
    await until(() => processesWith(mark).some((pid) => pid !== first), 'it runs again');
    expect(runner.exitCode).toBeNull();
    expect(agent.leases.clientCount).toBe(1);
  });

  test('still takes its command down after its guard was replaced', async () => {
    // Only the guard knows the processes that the command starts.
    const mark = uniqueSleepSeconds();
    const { path } = await agentWith();
    const runner = startRun(path, 'sh', '-c', `sleep ${mark} & wait`);
    await until(() => processesWith(mark).length > 0, 'it runs');
    await until(() => guardOf(runner) !== undefined, 'it is guarded');
    const first = guardOf(runner) ?? Number.NaN;
    // Someone who kills every process named quorate, or node, must not kill the guard.
    expect(readFileSync(`/proc/${first}/comm`, 'latin1')).not.toContain('node');
    expect(readFileSync(`/proc/${first}/cmdline`, 'latin1')).not.toContain('quorate');

    process.kill(first, 'SIGKILL');
    await until(() => ![first, undefined].includes(guardOf(runner)), 'another one is there');
    runner.kill('SIGKILL');
    await until(() => processesWith(mark).length === 0, 'it is gone');
  });
});

test.each(GUARD_SHELLS)(
  'a command gets a single TERM and time to exit when a service manager signals all processes (%s)',
  { tags: 'slow' },
  async (shell) => {
    const { path, lease } = await agentWith();
    let renewedCount = 0;
    Object.defineProperty(lease, 'remainingMs', {
      get: () => {
        renewedCount += 1;
        return 2000;
      },
    });
    const mayEnd = join(scratchDirectory(), 'may-end');
    const child = script(
      `until [ -e ${mayEnd} ]; do sleep 0.02; done; exit 7`,
      `trap 'echo >>${mayEnd}.asked' TERM`,
    );
    const env = { ...process.env, PATH: pathWithShell(shell) };
    const runner = startChild(
      cliPath,
      ['run', '--quorate', '--socket', path, '--', ...child.words],
      { stdio: 'ignore', env },
    );
    await until(() => existsSync(child.pidFile), 'it runs');

    signalTree(runner.pid!, 'SIGTERM');
    await until(() => existsSync(`${mayEnd}.asked`), 'it shuts down');
    const earlierCount = renewedCount;
    await until(() => renewedCount > earlierCount + 10, 'its lease is renewed');
    expect(readFileSync(`${mayEnd}.asked`, 'utf8')).toBe('\n');

    writeFileSync(mayEnd, '');
    expect(await waitForExit(runner)).toBe(7);
  },
);

test('a waiting run exits immediately on TERM', async () => {
  const { path, agent } = await agentWith({ remainingMs: 0 });
  const runner = startChild(
    cliPath,
    ['run', '--quorate', '--timeout', '600h', '--socket', path, '--', 'true'],
    { stdio: 'ignore' },
  );
  await until(() => agent.leases.clientCount === 1, 'it has registered');
  runner.kill('SIGTERM');
  expect(await waitForExit(runner)).toBe(143);
});
