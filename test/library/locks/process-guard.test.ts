// @module-tag slow

import { createConnection } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import type { LeaseMessageJson } from '../../../src/api-types.ts';
import { startedAgent } from '../../support/agents/in-process.ts';
import { startLibraryProgram } from '../../support/agents/library-program.ts';
import { fakeApi } from '../../support/fakes/cli.ts';
import { waitForExit } from '../../support/programs/child.ts';

test('a program can both wait for a lock and hold it for longer than one lease', {
  tags: 'slow',
}, async () => {
  const { socketPath } = await startedAgent();
  const { child, output } = await startLibraryProgram(
    socketPath,
    `await Promise.all([1, 2].map((i) => locks.request('billing', { overrun: 'kill' }, async ({ signal }) => {
      await pause(4500, null, { signal });
      say('done ' + i);
    })));`,
  );
  expect(await waitForExit(child)).toBe(0);
  expect(output()).toMatch(/^done \d\ndone \d\n$/);
});

test("a lock is still renewed after the program's tests have faked its timers and its clock", {
  tags: 'slow',
}, async () => {
  const { socketPath } = await startedAgent();
  const { child } = await startLibraryProgram(
    socketPath,
    `await locks.request('billing', { overrun: 'kill' }, async ({ signal }) => {
      const paused = pause(4500, null, { signal });
      process.getBuiltinModule('node:test').mock.timers.enable({ apis: ['setTimeout'] });
      performance.now = () => 0;
      globalThis.performance = { now: () => 0 };
      await paused;
    });`,
  );
  expect(await waitForExit(child)).toBe(0);
});

test('a lock that is lost before its callback begins is requested again, and the program continues', async () => {
  const lost = {
    client: 'c',
    remainingMs: 0,
    leaseMs: 3000,
    stopMs: 1000,
    node: 'n1',
    reason: 'it was cut off',
  } as const;
  const held = { ...lost, type: 'grant', remainingMs: 3000, sessionNumber: 1, token: 1 } as const;
  const renewals: LeaseMessageJson[] = [{ ...lost, type: 'revoke' }];
  const { socketPath } = await fakeApi((request, response) => {
    if (request.method === 'GET') response.write(`${JSON.stringify(held)}\n`);
    else if (request.url !== '/v1/lease/renew') response.end('{}');
    else response.end(JSON.stringify({ leases: [renewals.shift() ?? held] }));
  });

  const { child, output } = await startLibraryProgram(
    socketPath,
    `say(await locks.request('billing', { overrun: 'kill' }, () => 'ran'));`,
  );
  expect(await waitForExit(child)).toBe(0);
  expect(output()).toBe('ran\n');
});

test('a program whose event loop was blocked for a little longer than its lease keeps its lock', async () => {
  const { socketPath } = await startedAgent();
  const { child, output } = await startLibraryProgram(
    socketPath,
    `await locks.request('billing', { overrun: 'kill' }, async (lock) => {
      sleep(lock.remainingMs() + 300);
      await pause(1000);
      say(lock.signal.aborted);
    });`,
  );
  expect(await waitForExit(child)).toBe(0);
  expect(output()).toBe('false\n');
});

test('a program that continues without its lock is killed, and the message names the lock', async () => {
  const agent = await startedAgent();
  const { child, waitForOutput } = await startLibraryProgram(
    agent.socketPath,
    `await locks.request('billing', { overrun: 'kill', graceMs: 0 }, async () => { say('held'); await pause(60_000); });`,
  );
  await waitForOutput('held');
  // The agent waits for the work to stop, then exits anyway.
  void agent.stop();
  expect(await waitForExit(child)).toBe('SIGKILL');
  await waitForOutput(
    `killed process ${child.pid}: it kept running for 0.9 s after losing the lock billing\n  → `,
  );
});

test('a connection to its inspector does not protect a blocked program', {
  tags: 'slow',
}, async () => {
  const { socketPath } = await startedAgent();
  const code = `await locks.request('billing', { overrun: 'kill' }, async () => { say('held'); await pause(1000); sleep(60_000); });`;
  const { child, output, waitForOutput } = await startLibraryProgram(socketPath, code, {
    node: [process.execPath, '--inspect=127.0.0.1:0'],
  });
  await waitForOutput('held');

  const debug = createConnection(
    Number(/ws:\/\/127\.0\.0\.1:(\d+)/.exec(output())![1]),
    '127.0.0.1',
  );
  onTestFinished(() => {
    debug.destroy();
  });
  debug.on('error', () => {});
  expect(await waitForExit(child)).toBe('SIGKILL');
  await waitForOutput('it did not respond for');
});

test('the next program gets the lock as soon as the process of its holder is gone', async () => {
  const { socketPath, cluster } = await startedAgent();
  const { child, waitForOutput } = await startLibraryProgram(
    socketPath,
    `await locks.request('billing', { overrun: 'kill' }, async () => { say('held'); await pause(60_000); });`,
  );
  await waitForOutput('held');
  const next = cluster.locks.request('billing', { overrun: 'report' }, () => performance.now());
  child.kill('SIGKILL');
  await waitForExit(child);
  // Otherwise the agent would wait out the lease and the stop time, which takes over three seconds.
  expect((await next) - performance.now()).toBeLessThan(2000);
});

test('`pkill -9 -f quorate` does not find the guard', async () => {
  const { socketPath } = await startedAgent();
  const code = `await locks.request('billing', { overrun: 'kill' }, async () => {
    say(fs.readFileSync('/proc/' + guardPid() + '/cmdline', 'utf8'));
  });`;
  const { child, output } = await startLibraryProgram(socketPath, code);
  expect(await waitForExit(child)).toBe(0);
  expect(output()).toContain('killsAtPipeEnd');
  expect(output()).not.toContain('quorate');
});

test.each([
  ['needs no shell', "await pause(1500); say('ran')", 0, 'ran'],
  ['is killed without a shell, too', "say('held'); for (;;);", 'SIGKILL', 'it did not respond for'],
])('a program %s', async (_, work, end, text) => {
  const { socketPath } = await startedAgent();
  const code = `await locks.request('billing', { overrun: 'kill' }, async () => { ${work}; });`;
  const { child, waitForOutput } = await startLibraryProgram(socketPath, code, {
    env: { PATH: '/nowhere' },
  });
  expect(await waitForExit(child)).toBe(end);
  await waitForOutput(text);
});
