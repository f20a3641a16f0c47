// An upgrade replaces the agent under commands, programs and browser tabs that keep running, and a
// container may have an older command for months. No later release can fix how those cope.
//
// @module-tag slow

import { expect, test, vi } from 'vitest';
import { newLab } from '../support/agents/lab.ts';
import { startLibraryProgram } from '../support/agents/library-program.ts';
import { serviceJson } from '../support/data/services.ts';
import { run } from '../support/fakes/cli.ts';
import { openPage, waitForText } from '../support/programs/browser.ts';
import { NEW_WORD, NewerAgent } from './newer-agent.ts';

const WORDS = /\.(state|shown|role|tone|code|source|ineligibleReason|cause|result)$/;
const BROKEN = /undefined|NaN|\[object|internal error/;

async function setUp() {
  const lab = newLab({ hasStateInMemory: true });
  const [agent] = await lab.cluster(1, () => ['--tag', 'web=80']);
  const newer = await NewerAgent.before(agent);
  const env = { QUORATE_SOCKET: newer.socketPath, FORCE_COLOR: '1' };
  const quorate = (line: string, isTerminal = true) => run(line, { env, isTerminal });
  const begin = (command: string, ...words: string[]) =>
    lab.startCommand([command, '--socket', newer.socketPath, ...words]);
  return { lab, agent, newer, quorate, begin };
}

test('commands show the events and states that they do not know', async () => {
  const { agent, newer, quorate } = await setUp();
  await agent.run('run', '--lock', 'backup', '--every', '1h', '--', 'false');
  await agent.put('/v1/services', { services: [serviceJson()] });
  const showing = ['status', 'status n1', 'status web', 'members', 'events', 'tag'];
  const others = ['status leader', 'status backup', 'locks', 'voters', 'failover-delay'];

  // Commands show less of an agent that isn't quorate, so its own state is left alone at first.
  for (const changed of [new RegExp(`\\d.*${WORDS.source}`), WORDS]) {
    newer.changed = changed;
    for (const line of [...showing, ...others]) {
      for (const isTerminal of [true, false]) {
        const { out, err } = await quorate(line, isTerminal);
        expect.soft(out + err, line).not.toMatch(BROKEN);
        if (showing.includes(line)) expect.soft(out, line).toContain(NEW_WORD);
      }
    }
  }
  expect((await quorate('members')).out).toContain(`no: ${NEW_WORD}`);
});

test('an unknown state passes neither for healthy nor for fenced', async () => {
  const { newer, quorate } = await setUp();
  for (const line of ['wait quorate --timeout 1s', 'status --quiet']) {
    newer.changed = null;
    expect(await quorate(line), line).toMatchObject({ code: 0 });
    newer.changed = WORDS;
    expect(await quorate(line), line).not.toMatchObject({ code: 0 });
  }
  expect((await quorate('status n1')).out).not.toMatch(/has not joined|nothing is running/);
});

// The service supervisor holds its leases with the same code.
test('`run` skips new lines, but stops its command at a renewal that it cannot read', async () => {
  const { lab, newer, begin } = await setUp();
  const holder = begin('run', '--lock', 'a', '--', 'sh', '-c', 'echo $$; exec sleep 600');
  await lab.waitFor('the command starts', () => holder.stdout !== '', 20_000);

  newer.changed = WORDS;
  const second = await lab.waitForExit(
    begin('run', '--lock', 'a', '--if-free', '--', 'echo', 'twice'),
  );
  expect(second.stdout).toBe('');
  const signalCommand = () => process.kill(Number.parseInt(holder.stdout, 10), 0);
  expect(signalCommand).not.toThrow();

  newer.changed = /\.type$/;
  await vi.waitFor(() => expect(signalCommand).toThrow(), 20_000);
  expect(holder.stderr + second.stderr).not.toMatch(BROKEN);
});

test('the library holds a lock, and passes on new events and states', async () => {
  const { newer } = await setUp();
  newer.changed = /\d\.state$/;
  const user = await startLibraryProgram(
    newer.socketPath,
    `(async () => {
      for await (const { members, isQuorate } of cluster.watch())
        say('list: ' + members[0]?.state + ' ' + isQuorate);
    })();
    for await (const { type } of cluster.events({ since: 0 })) if (type === '${NEW_WORD}') break;
    await locks.request('a', { ifAvailable: true }, async (lock) => {
      await pause(1000);
      say('lost: ' + lock?.signal.aborted);
    });`,
  );
  await user.waitForOutput('lost: ');
  await user.waitForOutput('list: ');

  const lines = new Set(user.output().trim().split('\n'));
  expect(lines).toEqual(new Set([`list: ${NEW_WORD} true`, 'lost: false']));
});

test('the page counts a state that it does not know', { tags: ['chromium', 'slow'] }, async () => {
  const { lab, agent, newer, begin } = await setUp();
  await agent.put('/v1/services', { services: [serviceJson()] });
  newer.changed = WORDS;
  const ui = begin('ui');
  await lab.waitFor('the page is being served', () => ui.stdout.includes('http://'));
  await using page = await openPage(ui.stdout.trim(), { viewport: { width: 1100, height: 800 } });
  await waitForText(page, '1 host');
  const text = await page.locator('body').innerText();
  expect(text).toContain(`1 host: 1 ${NEW_WORD}`);
  expect(text).not.toMatch(BROKEN);
});
