// The library's locks against real agents.
//
// @module-tag slow

import { once } from 'node:events';
import { chmodSync, readFileSync, symlinkSync } from 'node:fs';
import { createConnection, createServer, type Socket } from 'node:net';
import { dirname, join } from 'node:path';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { createClient as connectHttp } from '../../../src/client/http-client.ts';
import { locksPath } from '../../../src/client/sockets.ts';
import {
  ApiUnreachable,
  connect,
  type Lock,
  LockError,
  type LockWait,
} from '../../../src/library/index.ts';
import { PERMIT_COUNT } from '../../../src/library/locks/permits.ts';
import { startedAgent, type TestAgent, threeAgents } from '../../support/agents/in-process.ts';
import { startLibraryProgram } from '../../support/agents/library-program.ts';
import { serviceJson } from '../../support/data/services.ts';
import { bundleChild, signalTree, startChild, waitForExit } from '../../support/programs/child.ts';
import { GUARD_SHELLS, pathWithShell } from '../../support/programs/shells.ts';
import { temporaryDir } from '../../support/temporary.ts';
import { until } from '../../support/until.ts';

/**
 * A program that takes a lock and then blocks its event loop forever, logging to a file for as long
 * as it runs. `first` is code to run before the loop.
 */
const blockedHolder = (
  file: string,
  first = '',
): string => `await locks.request('billing', { overrun: 'kill' }, async () => {
  const note = () => fs.appendFileSync('${file}', process.hrtime.bigint() + '\\n');
  note();
  ${first}
  for (;;) note();
});`;

const REPLACE_GUARD = `const killed = guardPid();
  process.kill(killed, 'SIGKILL');
  while (Number.isNaN(guardPid()) || guardPid() === killed) await pause(1);`;

const NOBODY = { uid: 65_534, gid: 65_534 };

/** A callback that runs until the test ends it. */
function task(): { readonly end: () => void; readonly done: Promise<void> } {
  let end = (): void => {};
  const done = new Promise<void>((resolve) => {
    end = resolve;
  });
  return { end: () => end(), done };
}

describe('a lock', () => {
  test('runs one callback at a time, and returns its result', async () => {
    const { cluster } = await startedAgent();
    let runningCount = 0;
    const tokens: number[] = [];
    const runLocked = (result: string): Promise<string> =>
      cluster.locks.request('billing', async (lock) => {
        runningCount += 1;
        expect(runningCount).toBe(1);
        expect(lock.slot).toBe(1);
        expect(lock.signal.aborted).toBe(false);
        expect(lock.remainingMs()).toBeGreaterThan(0);
        tokens.push(lock.token);
        await new Promise((resolve) => setImmediate(resolve));
        runningCount -= 1;
        return result;
      });

    expect(await Promise.all([runLocked('a'), runLocked('b'), runLocked('c')])).toEqual([
      'a',
      'b',
      'c',
    ]);
    expect(new Set(tokens).size).toBe(3);
    expect(tokens).toEqual(tokens.toSorted((a, b) => a - b));

    const failing = cluster.locks.request('billing', () => {
      throw new Error('no money');
    });
    await expect(failing).rejects.toThrow('no money');
  });

  test('can have a name such as user:42 on every host', async () => {
    const [n1, n2, n3] = await threeAgents();
    const lock = await n2.cluster.locks.acquire('user:42');
    const next = n3.cluster.locks.request('user:42', ({ token }) => token);
    const isQueued = async (): Promise<boolean> =>
      (await n1.cluster.locks.query()).pending.some(({ name }) => name === 'user:42');
    await until(isQueued, 'n3 is waiting');
    await lock.release();
    expect(await next).toBeGreaterThan(lock.token);
  });

  test('ends with a message that is safe to print, whatever the name of the operator who stopped it', async () => {
    const { cluster, api } = await startedAgent();
    const work = cluster.locks.request('billing', { graceMs: 1000 }, async ({ lost }) => {
      await api.request('POST', '/v1/locks/state', {
        name: 'billing',
        state: 'stopped',
        by: '\u001b[2Janna',
      });
      throw await lost;
    });
    await expect(work).rejects.toMatchObject({
      message: expect.stringContaining('\\u001b[2Janna stopped'),
    });
  });

  test('does not wait with `ifAvailable`, or after `signal` has aborted', async () => {
    const { cluster } = await startedAgent();
    const { end, done } = task();
    const first = cluster.locks.request('billing', { ifAvailable: true }, async (lock) => {
      expect(lock?.name).toBe('billing');
      const second = await cluster.locks.request(
        'billing',
        { ifAvailable: true },
        (taken, reason) => [taken, reason],
      );
      expect(second).toEqual([null, 'taken']);
      await done;
    });

    const waiting = new AbortController();
    const third = cluster.locks.request('billing', { signal: waiting.signal }, () => {});
    waiting.abort(new Error('enough'));
    await expect(third).rejects.toThrow('enough');

    end();
    await first;
  });

  test('is not available after 5 seconds with `ifAvailable`, if the agent hangs', async () => {
    const socketPath = join(temporaryDir(), 'q.sock');
    const server = createServer(() => {}).listen(socketPath);
    onTestFinished(() => {
      server.close();
    });
    await once(server, 'listening');
    const startedAt = performance.now();

    expect(
      await connect({ socketPath }).locks.request(
        'billing',
        { ifAvailable: true },
        (_, reason) => reason,
      ),
    ).toBe('fenced');
    expect(performance.now() - startedAt).toBeLessThan(9000);
  });

  test('can be held without a callback, until the end of a block', async () => {
    const { cluster } = await startedAgent();
    const waiting = new AbortController();
    const token = await (async () => {
      await using lock = await cluster.locks.acquire('billing');
      expect(await cluster.locks.acquire('billing', { ifAvailable: true })).toBeNull();
      expect(lock).toMatchObject({ name: 'billing', slot: 1 });
      return lock.token;
    })();
    const next = await cluster.locks.acquire('billing', { signal: waiting.signal });
    expect(next.token).toBeGreaterThan(token);

    const closing = cluster.close();
    expect(await next.lost).toMatchObject({ code: 'closed' });
    await next.release();
    await closing;
  });

  test('says who holds it, both while a request waits and after it times out', async () => {
    const { cluster } = await startedAgent();
    await using held = await cluster.locks.acquire('billing');
    const waits: LockWait[] = [];
    const signal = AbortSignal.timeout(500);
    const request = cluster.locks.request(
      'billing',
      { signal, onWait: (wait) => waits.push(wait) },
      () => {},
    );

    await expect(request).rejects.toMatchObject({
      code: 'timeout',
      message: 'timed out waiting for the lock billing: n1 holds the lock billing',
      cause: { name: 'TimeoutError' },
    });
    expect(waits).toEqual([
      {
        reason: 'n1 holds the lock billing',
        holder: { name: 'n1', address: '127.0.0.1', token: held.token },
      },
    ]);
  });

  test('can be requested again after `onWait` has thrown', async () => {
    const { cluster } = await startedAgent();
    const held = await cluster.locks.acquire('billing');
    const waiting = task();
    const first = cluster.locks.request('billing', { onWait: waiting.end }, () => 1);

    await waiting.done;
    const warned = once(process, 'warning');
    const second = cluster.locks.request('billing', { onWait: () => JSON.parse('') }, () => 2);
    expect(await warned).toMatchObject([
      { message: expect.stringContaining('onWait for the lock billing failed') },
    ]);

    await held.release();
    expect(await Promise.all([first, second, cluster.locks.request('billing', () => 3)])).toEqual([
      1, 2, 3,
    ]);
  });

  test('is kept for `graceMs` when it moves', async () => {
    const { cluster, api } = await startedAgent();
    await using lock = await cluster.locks.acquire('billing', { graceMs: 0 });
    const move = await api.request('POST', '/v1/locks/state', {
      name: 'billing',
      state: 'stopped',
      by: 'anna',
    });
    expect(move.status).toBe(200);
    await lock.lost;
    await until(() => lock.remainingMs() === 0, 'it is lost at once');
  });

  test('is refused at once to a program that requests too many, but not to other programs', async () => {
    const { socketPath, cluster } = await startedAgent();
    const greedy = await startLibraryProgram(
      socketPath,
      `for (let i = 0; i < 400; i++) locks.request('order-' + i, () => new Promise(() => {})).catch(({ message }) => say(message));`,
    );
    await greedy.waitForOutput(
      'this program already holds or awaits 256 locks, which is its limit while other programs on this host use 0\n',
    );
    expect(
      await cluster.locks.request('billing', { ifAvailable: true }, (lock) => lock?.name),
    ).toBe('billing');
  });

  test('is taken over while the program waits for many others', async () => {
    const { cluster, socketPath } = await startedAgent();
    const names = Array.from({ length: 70 }, (_, i) => `tenant-${i}`);
    const held = await Promise.all(names.map((name) => cluster.locks.acquire(name)));
    await using standby = connect({ socketPath: locksPath(socketPath) });
    const taken = new Set<string>();

    for (const name of names) {
      void standby.locks.hold(name, async ({ lost }) => {
        taken.add(name);
        await lost;
      });
    }
    await held.at(-1)!.release();
    await until(() => taken.has(names.at(-1)!), 'the standby has the free lock', 20_000);
    await Promise.all(held.map((lock) => lock.release()));
  });

  test('is acquired even if a busy agent drops the first requests', async () => {
    const agent = await startedAgent();
    const socketPath = await busyProxy(agent.socketPath);
    await using cluster = connect({ socketPath });
    expect(await cluster.locks.request('billing', () => 'requested')).toBe('requested');
    await using again = connect({ socketPath: await busyProxy(agent.socketPath) });
    await again.locks.hold('billing', () => {});
    await using reading = connect({ socketPath: await busyProxy(agent.socketPath) });
    const errors: Error[] = [];
    await new Promise((resolve) =>
      reading.schedule('clean-up', 1000, resolve, { onError: (error) => errors.push(error) }),
    );
    // A busy machine may miss a tick.
    expect(errors.filter((error) => !(error instanceof LockError))).toEqual([]);
  });

  test('can be requested a thousand times at once, and each callback runs', async () => {
    const { cluster } = await startedAgent();
    const end = new AbortController();
    const requests = Array.from({ length: 1000 }, (_, i) =>
      cluster.locks
        .request('billing', i < 900 ? { signal: end.signal } : {}, () => i)
        .catch(() => null),
    );
    await requests[0];
    end.abort();
    expect((await Promise.all(requests)).slice(900)).toEqual(
      Array.from({ length: 100 }, (_, i) => 900 + i),
    );
  });

  test('can be held through a socket that allows nothing else', async () => {
    const agent = await startedAgent();
    const socketPath = locksPath(agent.socketPath);
    await using cluster = connect({ socketPath });
    expect(await cluster.locks.request('billing', { overrun: 'kill' }, ({ name }) => name)).toBe(
      'billing',
    );
    expect((await cluster.status()).state).toBe('quorate');

    const client = connectHttp(socketPath);
    for (const [method, target] of [
      ['POST', '/v1/leave'],
      ['POST', '/v1/locks/move'],
      ['PUT', '/v1/services'],
      ['GET', '/v1/config'],
      ['GET', '/v1/lease?for=quorate'],
    ] as const) {
      expect(
        (await client.request(method, target, method === 'GET' ? undefined : {})).status,
        target,
      ).toBe(403);
    }

    const services = [serviceJson({ name: 'web', state: 'waiting' })];
    expect((await agent.api.request('PUT', '/v1/services', { services })).status).toBe(200);
    await expect(cluster.locks.request('web', () => {})).rejects.toMatchObject({
      message: 'the lock web belongs to a service',
    });
  });

  test('is not given to a waiting program if a service gets its name, and the program is told why', async () => {
    const agent = await startedAgent();
    const held = await agent.cluster.locks.acquire('web');
    await using cluster = connect({ socketPath: locksPath(agent.socketPath) });
    const reasons: string[] = [];
    const request = cluster.locks
      .request('web', { onWait: ({ reason }) => reasons.push(reason) }, () => 'held')
      .catch(() => 'cancelled');
    await until(() => reasons.length > 0, 'the program waits');

    await agent.api.request('PUT', '/v1/services', {
      services: [serviceJson({ name: 'web', state: 'waiting' })],
    });
    await held.release();
    await until(
      () => reasons.includes('the lock web belongs to a service'),
      'the program knows why it waits',
    );

    await cluster.close();
    expect(await request).toBe('cancelled');
  });

  test('of a service on another host cannot be held through this socket', async () => {
    const [first, second] = await threeAgents();
    await first.api.request('PUT', '/v1/services', {
      services: [serviceJson({ name: 'web', state: 'waiting' })],
    });
    // An earlier request would not be refused: it would wait for as long as the service exists.
    await until(() => second.handle.reports.hasService('web'), 'the other agent knows the service');
    await using cluster = connect({ socketPath: locksPath(second.socketPath) });
    await expect(cluster.locks.request('web', () => {})).rejects.toMatchObject({
      message: 'the lock web belongs to a service',
    });
  });

  test('has `slots` holders, and rejects another number', async () => {
    const { cluster } = await startedAgent();
    const { end, done } = task();
    const slots: number[] = [];
    const both = [1, 2].map(() =>
      cluster.locks.request('billing', { slots: 2 }, async ({ slot }) => {
        slots.push(slot);
        await done;
      }),
    );
    await until(() => slots.length === 2, 'two hold it');
    expect(slots.sort()).toEqual([1, 2]);
    await expect(cluster.locks.request('billing', () => {})).rejects.toMatchObject({
      name: 'ApiError',
      code: 'lock-slots-differ',
      hint: expect.stringMatching(/./),
    });

    end();
    await Promise.all(both);
  });

  test("is available with `ifAvailable` once the voters have decided another host's release", async () => {
    const [here, there] = await threeAgents();
    const tryHere = (): Promise<unknown> =>
      here.cluster.locks.request(
        'billing',
        { ifAvailable: true },
        (lock, reason) => reason ?? lock!.name,
      );
    const untilHeldBy = (expected: string): Promise<unknown> =>
      until(async () => {
        const { locks } = await here.api.locks();
        const holders = locks.find(({ name }) => name === 'billing')?.holders ?? [];
        return holders.map(({ member }) => member).join() === expected;
      }, `the holders of the lock are [${expected}]`);

    for (let i = 0; i < 10; i++) {
      await there.cluster.locks.request('billing', async () => {
        await untilHeldBy(there.name);
        expect(await tryHere()).toBe('taken');
      });
      // `request` returns before the voters decide, and they wait up to 20 ms first (R8). Until
      // then, the answer here is still `taken`.
      await untilHeldBy('');
      expect(await tryHere()).toBe('billing');
    }
  });

  test.each(['agent', 'program'])(
    'lets a short callback succeed while the %s stops',
    async (who) => {
      const { cluster, stop } = await startedAgent();
      const work = cluster.locks.request('billing', async ({ signal }) => {
        void (who === 'agent' ? stop() : cluster.close());
        await new Promise((resolve) => setTimeout(resolve, 500));
        return signal.aborted ? 'skipped' : 'charged';
      });
      expect(await work).toBe('charged');
    },
  );

  test('is renewed during a planned stop of the agent', async () => {
    const { cluster, stop } = await startedAgent();
    const work = cluster.locks.request('billing', { graceMs: 16_000 }, async (lock) => {
      const stopping = stop();
      await new Promise((resolve) => lock.signal.addEventListener('abort', resolve));
      expect(lock.signal.reason).toMatchObject({
        code: 'lock-lost',
        message: expect.stringContaining('the lock billing is lost: '),
      });

      // It is renewed once a second, so this outlasts the 3 s lease, but not the 8 s that are left
      // of `graceMs`.
      for (
        let renewedCount = 0, leftMs = Number.POSITIVE_INFINITY;
        renewedCount < 5;
        leftMs = lock.remainingMs()
      ) {
        await new Promise((resolve) => setTimeout(resolve, 5));
        expect(lock.remainingMs()).toBeGreaterThan(0);
        if (lock.remainingMs() > leftMs) renewedCount += 1;
      }
      expect(await Promise.race([stopping, 'it waits'])).toBe('it waits');
    });
    await expect(work).rejects.toMatchObject({ name: 'LockError', code: 'lock-lost' });
  });

  test.each([
    ['', '', 'bash'],
    [', and its guard was killed', REPLACE_GUARD, 'bash'],
    [', with a guard in Node', '', 'dash'],
    [', and its guard in Node was killed', REPLACE_GUARD, 'dash'],
  ])(
    'is never held by two, even if the event loop of its holder is blocked while its host is cut off%s',
    async (_, first, shell) => {
      const [n1, n2, cut] = await threeAgents();
      // Start the guard ahead of time.
      await n1.cluster.locks.request('other', () => {});
      const file = join(temporaryDir(), 'noted');
      const { child, waitForOutput } = await startLibraryProgram(
        cut.socketPath,
        blockedHolder(file, first),
        {
          env: { ...process.env, PATH: pathWithShell(shell) },
        },
      );
      await until(() => timestampsIn(file).length > 0, 'the other process holds it', 30_000);
      await cut.cutOffFrom([n1, n2]);
      const acquiredAt = await n1.cluster.locks.request('billing', () => process.hrtime.bigint());
      expect(await waitForExit(child)).toBe('SIGKILL');
      await waitForOutput(`quorate: killed process ${child.pid}: `);
      expect(timestampsIn(file).at(-1)).toBeLessThan(acquiredAt);
    },
  );

  test.each(GUARD_SHELLS)(
    'lets a callback finish its work when a service manager sends TERM to all processes (%s)',
    async (shell) => {
      const { socketPath } = await startedAgent();
      // After TERM, it works until its lease is renewed.
      const code = `const stop = new Promise((resolve) => process.once('SIGTERM', resolve));
      await locks.request('billing', { overrun: 'kill' }, async (lock) => {
        say('held');
        await stop;
        for (let leftMs = Infinity; lock.remainingMs() <= leftMs; await pause(1)) leftMs = lock.remainingMs();
      });`;
      const { child, waitForOutput } = await startLibraryProgram(socketPath, code, {
        env: { ...process.env, PATH: pathWithShell(shell) },
      });
      await waitForOutput('held');

      signalTree(child.pid!, 'SIGTERM');
      expect(await waitForExit(child)).toBe(0);
    },
  );

  test.each(GUARD_SHELLS)(
    'is released when its worker thread ends, and the process continues (%s)',
    async (shell) => {
      const { socketPath } = await startedAgent();
      const child = startChild(await bundleChild('lock-thread', temporaryDir()), [socketPath], {
        stdio: 'inherit',
        env: { ...process.env, PATH: pathWithShell(shell) },
      });
      expect(await waitForExit(child)).toBe(0);
    },
  );

  test.each([
    [
      'is rejected for PID 1 of a container, because it cannot be killed',
      'exec "$@"',
      1,
      'docker run --init',
    ],
    [
      'kills a blocked callback in a container with an init process',
      '"$@"; exit $?',
      137,
      'quorate: killed process',
    ],
  ])('%s', { tags: 'user-namespaces' }, async (_, init, code, reason) => {
    const { socketPath } = await startedAgent();
    const file = join(temporaryDir(), 'noted');
    const node = [
      'unshare',
      '-rpf',
      '--mount-proc',
      '--kill-child',
      'sh',
      '-c',
      init,
      'init',
      process.execPath,
    ];

    const { child, waitForOutput } = await startLibraryProgram(socketPath, blockedHolder(file), {
      node,
    });
    expect(await waitForExit(child)).toBe(code);
    await waitForOutput(reason);
    expect(timestampsIn(file).length > 0).toBe(code === 137);
  });

  test('with overrun `report` only prints a warning', async () => {
    const { cluster, api, stop } = await startedAgent();
    const warned = new Promise<Error>((resolve) => process.once('warning', resolve));
    const work = cluster.locks.request('billing', { overrun: 'report', graceMs: 0 }, async () => {
      const { locks } = await api.locks();
      expect(locks.find(({ name }) => name === 'billing')?.holders).toMatchObject([
        { isSelf: true, mayOverrun: true },
      ]);
      void stop();
      return await warned;
    });

    await expect(work).rejects.toMatchObject({ code: 'lock-lost' });
    expect(await warned).toMatchObject({
      code: 'QUORATE_OVERRUN',
      message: expect.stringContaining('billing'),
    });
  });

  test('with overrun `report` does not wait for the callback', async () => {
    const [n1, n2, cut] = await threeAgents();
    const { end, done } = task();
    const begun = task();
    const work = cut.cluster.locks.request('billing', { overrun: 'report' }, () => {
      begun.end();
      return done;
    });

    await begun.done;
    await cut.cutOffFrom([n1, n2]);
    expect(await n1.cluster.locks.request('billing', () => 'had')).toBe('had');

    await cut.cutOffFrom([]);
    await until(() => cut.isQuorate(), 'the host that was cut off is quorate again', 15_000);
    end();
    await expect(work).rejects.toMatchObject({ code: 'lock-lost' });
  });

  test('reports why it is not available', async () => {
    const nobody = connect({ socketPath: join(temporaryDir(), 'q.sock') });
    expect(
      await nobody.locks.request('billing', { ifAvailable: true }, (_, reason) => reason),
    ).toBe('fenced');
    const late = nobody.locks.request('billing', { signal: AbortSignal.timeout(500) }, () => {});
    await expect(late).rejects.toMatchObject({
      code: 'timeout',
      message: expect.stringContaining('there is no such file'),
    });

    const { cluster } = await startedAgent();
    await expect(cluster.locks.request('billing', { slots: 0 }, () => {})).rejects.toMatchObject({
      code: 'invalid-query',
      hint: expect.stringMatching(/./),
    });
  });

  test('is shown by `query` with its waiting hosts, even on a non-voter', async () => {
    const { address, cluster } = await startedAgent();
    const { cluster: there } = await startedAgent({ name: 'n2', seeds: [address], role: 'member' });
    const lock = await cluster.locks.acquire('billing', { overrun: 'report' });
    const waiting = there.locks.request('billing', { overrun: 'report' }, () => {});
    const shown = {
      held: expect.arrayContaining([expect.objectContaining({ name: 'billing', member: 'n1' })]),
      pending: [{ name: 'billing', member: 'n2' }],
    };
    await expect.poll(() => there.locks.query(), { timeout: 40_000 }).toMatchObject(shown);
    await Promise.all([lock.release(), waiting]);
  });

  test('is held as soon as an agent runs, and again after its restart, and `query` shows it', async () => {
    const socketPath = join(temporaryDir(), 'q.sock');
    const begin = (): Promise<TestAgent> => startedAgent({ socketPath });
    await using cluster = connect({ socketPath });
    const stopping = new AbortController();
    let heldCount = 0;
    const work = async ({ lost }: Lock): Promise<void> => {
      heldCount += 1;
      await lost;
    };
    const warned = new Promise<Error>((resolve) => process.once('warning', resolve));
    const holding = cluster.locks.hold('billing', work, {
      signal: stopping.signal,
      overrun: 'report',
    });

    expect(await warned).toMatchObject({
      code: 'QUORATE_WAITS',
      message: expect.stringContaining('billing'),
    });

    const agent = await begin();
    await until(() => heldCount === 1, 'it is held');
    await agent.stop();
    await begin();
    await until(() => heldCount === 2, 'it is held again');
    const { held, pending } = await cluster.locks.query();
    expect(held).toContainEqual({
      name: 'billing',
      member: 'n1',
      slot: 1,
      token: expect.any(Number),
    });
    expect(pending).toEqual([]);

    stopping.abort();
    await holding;
  });
});

test('a program without permission is told so by its first request, and can read', {
  tags: 'root',
}, async () => {
  const { socketPath } = await startedAgent();
  chmodSync(dirname(socketPath), 0o755);
  const code = `const attempts = [
      async () => (await cluster.members()).self,
      async () => cluster.schedule('clean-up', '30 3 * * *', () => {}),
      () => locks.hold('clean-up', () => {}),
      () => locks.request('clean-up', () => {}),
    ];
    for (const attempt of attempts) say(await attempt().catch(({ code }) => code));`;

  const { waitForOutput } = await startLibraryProgram(socketPath, code, NOBODY);
  await waitForOutput(`n1\n${'permission-denied\n'.repeat(3)}`);
  const { hint } = new ApiUnreachable(
    'permission-denied',
    '/run/quorate/quorate.sock',
    'permission denied',
  );
  expect(hint).toContain('usermod --append --groups quorate-locks root');
});

// The main socket is missing while the agent restarts. A request that picks it during that time
// later finds that only root may open it.
test('a program of a normal user continues if its socket changes while requests wait', {
  tags: 'root',
}, async () => {
  const agent = await startedAgent();
  const dir = temporaryDir();
  const socketPath = join(dir, 'q.sock');
  const unanswered: Socket[] = [];
  const server = createServer((socket) => unanswered.push(socket)).listen({
    path: socketPath,
    writableAll: true,
  });

  onTestFinished(() => {
    server.close();
  });
  const lockDir = dirname(locksPath(agent.socketPath));
  symlinkSync(lockDir, dirname(locksPath(socketPath)));
  for (const path of [dir, dirname(lockDir), lockDir]) chmodSync(path, 0o755);
  const { child } = await startLibraryProgram(
    socketPath,
    `for (let i = 0; i < 20; i++) locks.hold('tenant-' + i, () => {});`,
    NOBODY,
  );
  await until(() => unanswered.length === PERMIT_COUNT, 'the other requests wait for these');

  chmodSync(socketPath, 0o600);
  for (const socket of unanswered) socket.destroy();
  expect(await waitForExit(child)).toBe(0);
});

test('under Bun, every way to ask for a lock says that it needs Node.js', async () => {
  process.versions.bun = '1.5.0';
  onTestFinished(() => void delete process.versions.bun);
  await using cluster = connect({ socketPath: '/nowhere/q.sock' });
  await expect(cluster.locks.request('billing', () => {})).rejects.toThrow('needs Node.js');
  await expect(cluster.locks.acquire('billing')).rejects.toThrow('needs Node.js');
  await expect(cluster.locks.hold('billing', () => {})).rejects.toThrow('needs Node.js');
  expect(() => cluster.schedule('billing', 1000, () => {})).toThrow('needs Node.js');
});

test('requests that wait for a missing agent share one warning', async () => {
  using emitWarning = vi.spyOn(process, 'emitWarning').mockReturnValue();
  await using cluster = connect({ socketPath: '/nowhere/q.sock' });
  await Promise.all(['a', 'b'].map((name) => cluster.locks.acquire(name, { ifAvailable: true })));
  expect(emitWarning).toHaveBeenCalledOnce();
});

test('a failed request that nobody awaits ends the program with its reason', async () => {
  const { child, waitForOutput } = await startLibraryProgram(
    '/nowhere/q.sock',
    `locks.request('leader', () => {});`,
  );
  expect(await waitForExit(child)).toBe(1);
  await waitForOutput('the lock leader always belongs to the leader');
});

/**
 * A proxy that drops the first connection, then answers as if the agent's event loop had been
 * blocked or it had too many clients, and finally forwards to the real agent.
 */
async function busyProxy(agentPath: string): Promise<string> {
  const socketPath = join(temporaryDir(), 'busy.sock');
  const failures = ['', '408 Request Timeout', '503 Service Unavailable'];
  const server = createServer((socket) => {
    const failure = failures.shift();
    socket.on('error', () => {});
    if (failure === undefined) {
      const agent = createConnection(agentPath);
      agent.on('error', () => socket.destroy()).on('close', () => socket.destroy());
      socket.on('close', () => agent.destroy());
      socket.pipe(agent).pipe(socket);
    } else if (failure === '') socket.destroy();
    else {
      const body = JSON.stringify({
        status: Number(failure.slice(0, 3)),
        code: 'busy',
        detail: failure,
        hint: 'try again',
      });
      socket.end(
        `HTTP/1.1 ${failure}\r\nContent-Length: ${body.length}\r\nConnection: close\r\n\r\n${body}`,
      );
    }
  });
  await new Promise<void>((resolve) => server.listen(socketPath, resolve));
  onTestFinished(() => {
    server.close();
  });
  return socketPath;
}

function timestampsIn(file: string): bigint[] {
  try {
    return readFileSync(file, 'utf8').split('\n').slice(0, -1).map(BigInt);
  } catch {
    return [];
  }
}
