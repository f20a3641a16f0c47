// Shell completion: the script that yargs generates, and the words that we offer on each Tab.

import { expect, test, vi } from 'vitest';
import { fakeApi, memberJson, membersJson, routes, run } from '../support/fakes/cli.ts';

test.each([
  ['mem', ['members']],
  ['members --st', ['--state']],
  ['members --state ', ['alive', 'suspect', 'failed', 'left', 'stopped']],
  ['members --help --st', ['--state']],
  ['key ', ['rotate', 'new', 'add', 'use', 'drop']],
])('quorate %s', async (line, words) => {
  vi.stubEnv('SHELL', '/bin/bash');
  const { out } = await run(['--get-yargs-completions', 'quorate', ...line.split(' ')]);
  expect(out.trimEnd().split('\n')).toEqual(expect.arrayContaining(words));
});

test.each(['bash', 'zsh', 'fish'])('a script for %s', async (shell) => {
  const { code, out } = await run(`completion ${shell}`);
  expect(code).toBe(0);
  expect(out).toContain('quorate --get-yargs-completions');
});

test.each([
  ['status ', ['web', 'n1', 'n2']],
  ['move ', ['web']],
  ['move web ', ['n1', 'n2']],
  ['drain --undo ', ['n1', 'n2']],
  ['drain --reason ', []],
])('quorate %s completes names', async (line, names) => {
  const answer = routes({
    '/v1/locks': { locks: [{ name: 'leader' }, { name: 'web' }] },
    '/v1/members': membersJson([memberJson(), memberJson({ name: 'n2' })]),
  });
  const { socketPath } = await fakeApi(answer);
  const { out } = await run(['--get-yargs-completions', 'quorate', ...line.split(' ')], {
    env: { QUORATE_SOCKET: socketPath },
  });
  expect(out.split('\n').filter((word) => /^(web|n\d|leader)$/.test(word))).toEqual(names);
});

test('an invalid command line prints no error on Tab', async () => {
  expect(await run(['--get-yargs-completions', 'quorate', '--constructor', ''])).toMatchObject({
    err: '',
  });
});
