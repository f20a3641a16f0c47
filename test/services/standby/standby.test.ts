// A standby service such as Patroni: its socket, and how the leading host is fenced. The agent and
// the cgroup are fakes.
//
// @module-tag slow
// @module-tag perl

import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { createConnection } from 'node:net';
import { userInfo } from 'node:os';
import { dirname, join } from 'node:path';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import type { StandbyJson } from '../../../src/api-types.ts';
import type { AgentClient } from '../../../src/cli/find-agent.ts';
import { connect } from '../../../src/client/http-client.ts';
import type { HeldView } from '../../../src/quorum/index.ts';
import type { ServiceFile } from '../../../src/services/service-file.ts';
import { serve } from '../../support/api-server.ts';
import { fakeAgent, heldLease, leasedView } from '../../support/fake-agent.ts';
import { startingLease } from '../../support/lease-unit.ts';
import { until } from '../../support/until.ts';

const { root, paths } = await vi.hoisted(async () => {
  const { mkdtempSync } = await import('node:fs');
  const root = mkdtempSync('/tmp/quorate-patroni-');
  const inRoot = (name: string): string => `${root}/${name}`;
  return {
    root,
    paths: {
      RUN_DIR: inRoot('run'),
      STANDBY_DIR: inRoot('sockets'),
      CGROUPS: inRoot('cgroups'),
      LINKS: inRoot('links'),
    },
  };
});
vi.mock('../../../src/services/systemd/paths.ts', () => paths);
const { StandbyService } = await import('../../../src/services/standby/standby-service.ts');
const { hasLease, LeaseUnit } = await import('../../../src/services/systemd/lease-unit.ts');

const SLICE = join(root, 'cgroups/quorate.slice/quorate-main.slice');
const IN_RECOVERY = 5;
const IN_PRODUCTION = 6;

const SYSTEMCTL = `#!/bin/sh
case $1 in
  start) [ ! -e ${root}/masked ] || { echo 'it is masked' >&2; exit 1; }; [ ! -e ${root}/busy ] || sleep 2.2; ${startingLease(`${root}/run/main`, SLICE)} ;;
  *) echo LoadState=loaded; echo User=${userInfo().username} ;;
esac
`;

beforeEach(() => {
  for (const path of [SLICE, join(root, 'run'), join(root, 'bin')])
    mkdirSync(path, { recursive: true });
  writeFileSync(join(root, 'bin/systemctl'), SYSTEMCTL, { mode: 0o755 });
  populate(true);
  for (const file of ['cgroup.procs', 'cgroup.freeze', 'cgroup.kill'])
    writeFileSync(join(SLICE, file), '');
});

function populate(isPopulated: boolean): void {
  writeFileSync(join(SLICE, 'cgroup.events'), `populated ${Number(isPopulated)}\n`);
}

/** A process in the slice whose working directory is a data directory in this state. */
function runPostgres(state: number): void {
  const data = join(root, `data-${state}`);
  mkdirSync(join(data, 'global'), { recursive: true });
  writeFileSync(
    join(data, 'global/pg_control'),
    Buffer.from(new Uint32Array([1, 2, 3, 4, state]).buffer),
  );
  const { pid } = spawn('sleep', ['60'], { cwd: data });
  onTestFinished(() => {
    process.kill(pid!, 'SIGKILL');
  });
  writeFileSync(join(SLICE, 'cgroup.procs'), `${pid}\n`);
}

const IS_STANDBY = join(
  import.meta.dirname,
  '../../../src/patroni/usr/lib/patroni-quorate/is-standby',
);
const FILE = {
  name: 'main',
  unit: 'patroni.service',
  command: null,
  isStandby: true,
  addresses: [],
  check: null,
  prefer: [],
  stopMs: 3000,
  orReboot: false,
  standbyCheck: `perl ${IS_STANDBY} ${SLICE}`,
  hash: 'a',
  startHash: 'a',
};

/** `earlier` is the lease of a supervisor that was killed. */
async function start({
  isHeld = true,
  file = FILE as ServiceFile,
  earlier = null as 'held' | 'lost' | null,
} = {}) {
  const lease = heldLease({ remainingMs: 60_000 });
  // The supervisor's requests are numbered from 1.
  const held: HeldView[] = Array.from({ length: 99 }, (_, i) => ({
    request: i + 1,
    lock: 'main',
    slot: 1,
    token: 7,
    mustEnd: false,
  }));
  const keys: StandbyJson['keys'] = { sync: { version: 5, value: 'a' } };
  const holder = {
    id: '',
    name: 'n2',
    address: null,
    slot: 1,
    token: 6,
    since: null,
    isSelf: false,
  } as never;
  let writeCount = 0;
  const state = { held: isHeld ? held : [], keys };
  const agent = fakeAgent({
    view: {
      ...leasedView(lease),
      held: () => state.held,
      locks: () => (isHeld ? [] : [{ ...NO_LOCK, holders: [holder] }]),
    },
    handle: {
      standby: {
        keys: {
          read: () => ({
            version: 9,
            leader: { host: 'n1', address: null, token: 7 },
            keys: state.keys,
          }),
          write: async () => {
            writeCount += 1;
            return { kind: 'done', version: 10 };
          },
        },
        values: { read: () => [], publish: async () => ({ kind: 'done' }) },
      },
    },
  });
  const { path } = await serve(agent);
  vi.stubEnv('PATH', `${root}/bin:${process.env.PATH}`);
  const log: string[] = [];
  if (earlier !== null) {
    const lock = {
      name: 'main',
      slots: 1,
      priority: 0,
      period: null,
      mayOverrun: false,
      endMs: 1000,
    };
    const connection = agent.leases.open({
      scope: 'lock',
      lock,
      reports: true,
      resume: null,
      send: () => {},
    })!;
    connection.lost();
    mkdirSync(join(root, 'run/main'));
    const unit = new LeaseUnit(
      'main',
      { killInMs: () => 60_000, takeoverInMs: () => 60_000 },
      false,
    );
    expect(await unit.start()).toBe(null);
    writeFileSync(join(root, 'run/main/client'), connection.client);
    if (earlier === 'lost') state.held = [];
  }
  const fenced: string[] = [];
  const record = (what: string) => (): void => {
    fenced.push(what);
  };
  const kernelFence = {
    cover: async () => record('on')(),
    extend: () => {},
    release: record('ended'),
    lift: record('off'),
  } as never;
  const service = new StandbyService({
    file,
    node: 'n1',
    socketPath: path,
    withAgent: (work) => work({ socketPath: path } as AgentClient),
    manager: {
      hold: () => ({ added: Promise.resolve(), isDropped: true, drop: () => {} }),
    } as never,
    kernelFence,
    bindUnit: async () => null,
    log: (text) => log.push(text),
    onChange: () => {},
  });
  const ended = service.run();
  onTestFinished(async () => {
    populate(false);
    service.stop('the test ends');
    await ended;
    vi.unstubAllEnvs();
    rmSync(root, { recursive: true });
  });
  const socket = join(root, 'sockets/main.sock');
  await until(() => existsSync(socket), 'the socket is there');
  const send = async (method: string, target: string, body?: object) => {
    const answer = await connect(socket, 9000).request(method, target, body);
    return [answer.status, JSON.parse(answer.body)];
  };
  return { service, state, lease, log, socket, send, fenced, writes: () => writeCount };
}

const NO_LOCK = { name: 'main', slots: 1, holders: [], begunS: null, stop: null, waiting: [] };

const isKilled = (): boolean => readFileSync(join(SLICE, 'cgroup.kill'), 'utf8') === '1';

const conflict = (code: string): unknown => [409, expect.objectContaining({ code })];

test('the fence is armed before Patroni learns that it leads, and lifted once it releases the lock', async () => {
  const { send, fenced, service, socket } = await start();
  expect([dirname(socket), socket].map((path) => statSync(path).mode & 0o777)).toEqual([
    0o711, 0o600,
  ]);
  expect([hasLease('main'), fenced.splice(0)]).toEqual([false, ['off']]);
  expect(await send('GET', '/state')).toMatchObject([
    200,
    { version: 9, lease: null, keys: { sync: { version: 5 } } },
  ]);
  expect(await send('POST', '/leader/keep', { forMs: 5000 })).toEqual(conflict('not-leader'));

  await send('PUT', '/member', { value: JSON.stringify({ state: 'running', role: 'replica' }) });
  expect(await send('POST', '/leader/take', { if: { sync: 5 } })).toMatchObject([
    200,
    { lease: { mustEnd: null }, leader: { token: 7 } },
  ]);
  expect([hasLease('main'), fenced]).toEqual([true, ['on']]);
  expect(service.report()).toMatchObject({ state: 'starting', unit: 'patroni.service' });
  await send('PUT', '/member', { value: JSON.stringify({ state: 'running', role: 'primary' }) });
  expect(service.report()).toMatchObject({ state: 'running', reason: '' });
  expect(await send('POST', '/leader/keep', { forMs: 5000 })).toMatchObject([
    200,
    { mustEnd: null },
  ]);

  runPostgres(IN_RECOVERY);
  expect(await send('POST', '/leader/release')).toEqual([200, { done: true }]);
  expect([isKilled(), service.report().state, fenced]).toEqual([false, 'waiting', ['on', 'off']]);
  await until(() => !hasLease('main'), 'its lease unit has ended');
});

test('a host does not lead if `sync` has changed since Patroni has chosen it', async () => {
  const { send, state, service } = await start();
  state.keys = { sync: { version: 8, value: 'b' } };
  expect(await send('POST', '/leader/take', { if: { sync: 5 } })).toEqual(conflict('changed'));
  expect(service.isRunning).toBe(false);
  expect(await send('POST', '/leader/take', { if: { sync: 8 } })).toMatchObject([200, {}]);
});

test("a leading host warns when the address's network interface has no link", async () => {
  mkdirSync(join(root, 'links/eth1'), { recursive: true });
  writeFileSync(join(root, 'links/eth1/operstate'), 'down\n');
  const addresses = [{ ip: '192.0.2.1', cidr: '192.0.2.1/24', device: 'eth1' }];
  const { send, service } = await start({ file: { ...FILE, addresses } as ServiceFile });
  await send('POST', '/leader/take');
  expect(service.report()).toMatchObject({
    state: 'running',
    warning:
      'eth1 has no link, so nobody could reach 192.0.2.1. To move it: quorate move main HOST',
  });
});

test('a lock that another host holds is refused at once', async () => {
  const { send } = await start({ isHeld: false });
  expect(await send('POST', '/leader/take')).toEqual([
    409,
    expect.objectContaining({ code: 'taken', detail: 'n2 holds the lock main' }),
  ]);
  expect(await send('POST', '/leader/release')).toEqual([200, { done: true }]);
});

test('a server that still accepts writes is killed before its host gives the lock back', async () => {
  const { send, service } = await start();
  await send('POST', '/leader/take');
  runPostgres(IN_PRODUCTION);
  const released = send('POST', '/leader/release');
  await until(isKilled, 'it is killed');
  expect(service.isRunning).toBe(true);
  populate(false);
  expect(await released).toEqual([200, { done: true }]);
});

test('a unit without a check is killed when it gives the lock back, and returns as a standby', async () => {
  const { send } = await start({ file: { ...FILE, standbyCheck: null } });
  await send('POST', '/leader/take');
  const released = send('POST', '/leader/release');
  await until(isKilled, 'it is killed');
  populate(false);
  expect(await released).toEqual([200, { done: true }]);
});

test('a server is killed if its data directory does not respond', async () => {
  const { send } = await start({ file: { ...FILE, standbyCheck: 'exec sleep 3' } });
  await send('POST', '/leader/take');
  runPostgres(IN_RECOVERY);
  const released = send('POST', '/leader/release');
  expect(await send('GET', '/state')).toMatchObject([200, { lease: null }]);
  await until(isKilled, 'it is killed');
  populate(false);
  expect(await released).toEqual([200, { done: true }]);
});

test('a Patroni that hangs loses the lock, but not one that is paused', async () => {
  const { send, log, service } = await start();
  await send('POST', '/leader/take');
  await send('POST', '/leader/keep', { forMs: 2000 });
  await send('POST', '/leader/keep', { forMs: null });
  await new Promise((resolve) => setTimeout(resolve, 2200));
  expect(isKilled()).toBe(false);
  await send('POST', '/leader/keep', { forMs: 2000 });
  await until(isKilled, 'it is killed');
  populate(false);
  await until(() => !service.isRunning, 'the lock is free');
  expect(log).toContain(
    'main: this host no longer leads: patroni.service has not said for 2 s that it leads',
  );
});

// If Patroni was stopped during a pause and resumed from another host, this one used to keep the
// lock forever.
test('a Patroni that was stopped while it was paused loses the lock after the pause', async () => {
  const { send, state, service, log } = await start();
  state.keys = { ...state.keys, config: { version: 6, value: JSON.stringify({ pause: false }) } };
  await send('POST', '/leader/take');
  await send('POST', '/leader/keep', { forMs: null });

  // Skip the 15 s of silence that restore the deadline, and then the deadline itself.
  const passDeadline = holdTimers(15_000);
  const now = performance.now.bind(performance);
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => now() + 16_000);
  onTestFinished(() => clock.mockRestore());
  await vi.waitFor(
    () => {
      passDeadline();
      expect(isKilled()).toBe(true);
    },
    { timeout: 30_000 },
  );
  populate(false);
  await until(() => !service.isRunning, 'the lock is free');
  expect(log).toContainEqual(expect.stringContaining('has not said for 15 s that it leads'));
});

/** Holds back timers with these delays. The returned function fires the latest one. */
function holdTimers(...times: readonly number[]): () => void {
  const { setTimeout: start } = globalThis;
  let last = (): void => {};
  vi.stubGlobal('setTimeout', (callback: () => void, ms: number) => {
    if (times.includes(ms)) last = callback;
    return times.includes(ms) ? null : start(callback, ms);
  });
  onTestFinished(() => {
    vi.unstubAllGlobals();
  });
  return () => last();
}

// A host used to keep the lock for 30 s without leading, and then kill its healthy replica. The
// next host would do the same.
test('a busy host leads even if its lease unit starts late', async () => {
  const { send } = await start();
  writeFileSync(join(root, 'busy'), '');
  expect(await send('POST', '/leader/take')).toMatchObject([200, { lease: { mustEnd: null } }]);
  expect(await send('POST', '/leader/keep', { forMs: 5000 })).toMatchObject([200, {}]);
});

test('a host that is too busy to lead gives the lock back, and its replica keeps running', async () => {
  const { send, service, fenced } = await start();
  const giveUp = holdTimers(10_000);
  writeFileSync(join(root, 'busy'), '');
  const taken = send('POST', '/leader/take');
  await until(() => fenced.includes('on'), 'it has the lock');
  giveUp();
  expect(await taken).toEqual([503, expect.objectContaining({ code: 'not-confirmed' })]);
  expect([service.isRunning, hasLease('main')]).toEqual([false, false]);
  rmSync(join(root, 'busy'));
  expect(await send('POST', '/leader/take')).toMatchObject([200, {}]);
  expect(isKilled()).toBe(false);
});

// PostgreSQL can't be promoted if its log disk is full. Patroni used to retry forever, and keep the
// lock.
test('a host that has the lock gives it back if it does not lead, and gets more time at its next attempt', async () => {
  const { send, service, log } = await start();
  const pass = holdTimers(15_000, 30_000);
  for (const seconds of [15, 30]) {
    writeFileSync(join(SLICE, 'cgroup.kill'), '');
    populate(true);
    expect(await send('POST', '/leader/take')).toMatchObject([200, {}]);
    pass();
    await until(isKilled, 'it is killed');
    populate(false);
    await until(() => !service.isRunning, 'the lock is free');
    expect(log.at(-1)).toBe(
      `main: this host no longer leads: patroni.service has not said for ${seconds} s that it leads`,
    );
  }
});

test('the end of the lease kills the server', async () => {
  const { send, lease } = await start();
  await send('POST', '/leader/take');
  lease.remainingMs = 0;
  await until(isKilled, 'it is killed', 70_000);
});

test.each(['held', 'lost'] as const)(
  'a new supervisor adopts a lease that is still held, and otherwise kills the unit: %s',
  async (earlier) => {
    const { send } = await start({ earlier });
    if (earlier === 'held') {
      expect(await send('GET', '/state')).toMatchObject([200, { lease: { mustEnd: null } }]);
      expect(isKilled()).toBe(false);
    } else {
      await until(isKilled, 'it is killed');
      populate(false);
      await until(() => !hasLease('main'), 'Patroni may run as a standby');
    }
  },
);

test('a request to move the lock is part of the next answer, and Patroni has its `stop-time` to hand over', async () => {
  const { send, state, service } = await start();
  await send('POST', '/leader/take');
  state.held = state.held.map((request) => ({ ...request, mustEnd: true }));
  await vi.waitFor(
    async () =>
      expect(await send('GET', '/state')).toMatchObject([
        200,
        { lease: { mustEnd: 'another host is next' } },
      ]),
    5000,
  );
  expect(isKilled()).toBe(false);
  await until(isKilled, 'it is killed');
  populate(false);
  await until(() => !service.isRunning, 'the lock is free');
});

test.each([
  ['its lease unit does not start', () => writeFileSync(join(root, 'masked'), ''), 'it is masked'],
  ['Patroni runs elsewhere', () => populate(false), 'patroni.service does not run'],
  [
    'PostgreSQL was not restarted with Patroni',
    () => {
      const old = join(root, 'cgroups/system.slice/patroni.service');
      mkdirSync(old, { recursive: true });
      writeFileSync(join(old, 'cgroup.events'), 'populated 1\n');
    },
    'has processes outside of quorate-main.slice',
  ],
])('a host cannot lead if %s', async (_title, prepare, reason) => {
  const { send } = await start();
  prepare();
  expect(await send('POST', '/leader/take')).toEqual([
    409,
    expect.objectContaining({ code: 'refused', detail: expect.stringContaining(reason) }),
  ]);
});

// POST /adopt let the unit's user take a process out of its sandbox, or have a root daemon killed.
test('the unit cannot have root move a process into its cgroup', async () => {
  const { send } = await start();
  const list = join(SLICE, 'patroni.service/cgroup.procs');
  mkdirSync(dirname(list));
  writeFileSync(list, '');
  expect(await send('POST', '/adopt', { pid: process.pid })).toMatchObject([
    404,
    { code: 'no-such-route' },
  ]);
  expect(readFileSync(list, 'utf8')).toBe('');
});

test("a standby-check doesn't run if the unit's user is unknown, so the unit is killed", async () => {
  const { send } = await start({ file: { ...FILE, standbyCheck: `touch ${root}/checked` } });
  writeFileSync(join(root, 'bin/systemctl'), SYSTEMCTL.replace(/User=\S+/, 'User=no-such-user'));
  await send('POST', '/leader/take');
  const released = send('POST', '/leader/release');
  await until(isKilled, 'it is killed');
  populate(false);
  await released;
  expect(existsSync(join(root, 'checked'))).toBe(false);
});

test('is-standby fails if the service has a process that it may not inspect', {
  tags: 'root',
}, () => {
  runPostgres(IN_RECOVERY);
  chmodSync(root, 0o755);
  const statusAs = (uid: number): number | null =>
    spawnSync('perl', ['-', SLICE], { uid, input: readFileSync(IS_STANDBY) }).status;
  expect([statusAs(0), statusAs(65534)]).toEqual([0, 1]);
});

test('a database superuser cannot keep the voters busy', async () => {
  const { send, writes } = await start();
  const endsAtMs = performance.now() + 1000;
  const flood = async (): Promise<void> => {
    while (performance.now() < endsAtMs) await send('PUT', '/keys/sync', { value: 'x' });
  };
  await Promise.all([flood(), flood(), flood()]);
  expect(writes()).toBeLessThan(35);
});

test('a database superuser cannot exhaust our memory with queued requests', async () => {
  const { send, socket } = await start();
  const flood = createConnection(socket);
  flood.on('error', () => {});
  flood.write('GET /state HTTP/1.1\r\n\r\n'.repeat(1000));
  await once(flood, 'close');
  expect(await send('GET', '/state')).toMatchObject([200, {}]);
});

test('a request that fails unexpectedly gets an answer, and does not end this process', async () => {
  const { send } = await start();
  await send('POST', '/leader/take');
  mkdirSync(join(root, 'run/main/sign'));
  expect(await send('POST', '/leader/keep', { forMs: null })).toEqual([
    500,
    expect.objectContaining({ code: 'internal-error' }),
  ]);
  rmSync(join(root, 'run/main/sign'), { recursive: true });
  expect(await send('GET', '/state')).toMatchObject([200, {}]);
});

test.each([
  ['GET', '/v1/leave', undefined, 404],
  ['POST', '/../v1/leave', undefined, 404],
  ['PUT', '/keys/..', { value: 'x' }, 404],
  ['POST', '/leader/keep', { forMs: 1 }, 409],
  ['POST', '/leader/take', { if: { sync: 'x' } }, 400],
  ['PUT', '/member', { value: 'x'.repeat(70_000) }, 413],
])('%s %s is refused', async (method, target, body, status) => {
  const { send } = await start();
  expect((await send(method, target, body))[0]).toBe(status);
});
