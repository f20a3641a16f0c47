// The errors of `quorate up`, and its edits to the settings file. test/soak/up.test.ts runs it on
// real machines.

import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'smol-toml';
import { expect, test } from 'vitest';
import { replaceFile } from '../../src/base/text-file.ts';
import { withSetting } from '../../src/cli/settings/write.ts';
import { promptForKey } from '../../src/setup/up/key-prompt.ts';
import { capturingIo, run } from '../support/fakes/cli.ts';
import { scratchDirectory } from '../support/temporary.ts';

test.each([
  ['up 10.0.0', "'10.0.0' is neither an address nor a host name"],
  ['up fe80::1%eth0', 'an address with a zone only works on one host'],
])('%s changes nothing', async (line, reason) => {
  const { code, err } = await run(line);
  expect(code).toBe(64);
  expect(err).toEqual(expect.stringContaining(reason));
});

test.each([
  [true, 'Cluster key (`quorate up` on h1 prints it): '],
  [false, ''],
])('there is only a prompt for the key if somebody types it: %s', async (isInteractive, prompt) => {
  const { io, written } = capturingIo({ isTerminal: true, typed: `${'A'.repeat(43)}=` });
  expect(await promptForKey({ ...io, isInteractive }, 'h1', false)).not.toBeNull();
  expect(written().err).toBe(prompt);
});

test('the packaged settings file gets the hosts in place of its example', () => {
  const path = new URL('../../src/agent/host/usr/share/quorate/quorate.toml', import.meta.url);
  const changed = withSetting(readFileSync(path, 'utf8'), 'join', [
    '10.0.0.1',
    '[2001:db8::1]:7000',
  ]);
  expect(parse(changed)).toEqual({ join: ['10.0.0.1', '[2001:db8::1]:7000'] });
  expect(parse(withSetting(changed, 'join', ['h1']))).toEqual({ join: ['h1'] });
});

test('other settings and comments stay as they are', () => {
  const before =
    '# mine\njoin = [\n  "[::1]:7000", # first\n  "h2",\n]\nzone = "a" # rack\n[[hook]]\nevent = "problem"\ncommand = "x"\n';
  const changed = withSetting(withSetting(before, 'join', ['h3']), 'role', 'witness');
  expect(changed).toBe(
    'role = "witness"\n# mine\njoin = ["h3"]\nzone = "a" # rack\n[[hook]]\nevent = "problem"\ncommand = "x"\n',
  );
});

test.each(['role = "db"', '#role = "db"'])('a tag is not mistaken for a setting: %s', (line) => {
  const before = `zone = "a"\n\n[tags] # ours\n${line}\n`;
  expect(withSetting(before, 'role', 'witness')).toBe(`role = "witness"\n${before}`);
});

test('a settings file keeps its restricted permissions', () => {
  const path = join(scratchDirectory(), 'quorate.toml');
  writeFileSync(path, 'on = ["problem=page --token SECRET"]', { mode: 0o640 });
  replaceFile(path, 'role = "witness"');
  expect(readFileSync(path, 'utf8')).toBe('role = "witness"');
  expect(statSync(path).mode & 0o777).toEqual(0o640);
});
