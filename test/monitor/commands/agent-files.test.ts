// `config check` and `doctor` on a host whose agent runs as `nobody`. Only systemd is fake.
// @module-tag other-users
//
// @module-tag slow

import { execSync } from 'node:child_process';
import { chmodSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { makeKeyFile } from '../../../src/agent/index.ts';
import { run } from '../../support/fakes/cli.ts';
import { fakePrograms } from '../../support/fakes/fake-programs.ts';
import { temporaryDir } from '../../support/temporary.ts';

function host({ role = 'voter', flags = '', user = 'nobody' } = {}) {
  const dir = temporaryDir();
  const shell = (command: string) => execSync(command, { cwd: dir });
  const settings = `${dir}/quorate/quorate.toml`;
  for (const path of ['quorate/key', 'state/key']) makeKeyFile(`${dir}/${path}`);
  writeFileSync(settings, `role = "${role}"\njoin = "10.0.0.1"\nkey-file = "${dir}/quorate/key"\n`);
  shell('chmod 755 . quorate state; chmod 644 quorate/quorate.toml; chown nobody */key');
  writeFileSync(
    `${dir}/quorate.service`,
    [
      'LoadState=loaded',
      `User=${user}`,
      `ExecStart={ argv[]=/usr/bin/quorate agent --config ${settings} ${flags} ; }`,
      `Environment=QUORATE_STATE_DIR=${dir}/state`,
    ].join('\n'),
  );
  fakePrograms({ systemctl: `grep -E "^($(echo "\${3#*=}" | tr , '|'))=" ${dir}/quorate.service` });
  return { dir, settings, shell, check: () => run(['config', 'check', '--config', settings]) };
}

test.each([
  ['voter', 'chmod 600 quorate/quorate.toml', 'quorate/quorate.toml'],
  ['voter', 'chmod 700 quorate', 'quorate/quorate.toml'],
  ['voter', 'chown root state/key', 'state/key'],
  ['voter', 'chmod 644 state/key', 'state/key'],
  ['voter', 'rm state/key; chown root quorate/key', 'quorate/key'],
  ['gossip', 'chown root quorate/key', 'quorate/key'],
])('with the role %s, the hint repairs `%s`', async (role, mistake, file) => {
  const { dir, shell, check } = host({ role });
  shell(mistake);
  const { code, err } = await check();
  expect(code).toBe(78);
  expect(err).toContain(`file ${dir}/${file}`);
  shell(err.split('→')[1]!);
  expect(await check()).toMatchObject({ code: 0 });
});

test.each([
  ['the keyring has replaced it', {}],
  ['systemd passes it on', { role: 'gossip', flags: '--key-file /run/credentials/q/key' }],
  ['the agent runs as root', { role: 'gossip', user: '' }],
])('a key file may be private to root if %s', async (_, options) => {
  const { shell, check } = host(options);
  shell('chown root quorate/key');
  expect(await check()).toMatchObject({ code: 0 });
});

test("the hint doesn't follow a link that the agent's user could have made", async () => {
  const { shell, check } = host();
  shell('chown nobody state; install -m 600 /dev/null shadow; ln -sf ../shadow state/key');
  shell((await check()).err.split('→')[1]!);
  expect(String(shell('stat -c %u:%g:%a shadow'))).toBe('0:0:600\n');
});

test("the hint doesn't open a directory that isn't ours", async () => {
  const { dir, shell, check } = host({ role: 'gossip' });
  shell('mkdir -m 700 vault; mv quorate/key vault; ln -s ../vault/key quorate');
  expect((await check()).err).toContain(`→ move the file out of ${dir}/vault,`);
});

test.each([
  ['rm quorate/key', 'there is no key file'],
  ['rm quorate/key; mkfifo -m 644 quorate/key', 'is not a regular file'],
])('a key file is refused after `%s`', async (mistake, message) => {
  const { shell, check } = host({ role: 'gossip' });
  shell(mistake);
  expect((await check()).err).toContain(message);
});

test('without the unit, the settings file may be private to root', async () => {
  const { shell, check } = host();
  shell('chmod 600 quorate/quorate.toml; rm quorate.service');
  expect(await check()).toMatchObject({ code: 0 });
});

test('doctor names the file that keeps the agent from starting', async () => {
  const { dir, settings } = host();
  chmodSync(settings, 0o600);
  const env = { SYSTEMD_UNIT_PATH: dir, QUORATE_SOCKET: '/run/quorate/missing.sock' };
  expect((await run('doctor', { env })).err).toContain(`can't read the settings file ${settings}`);
});

test("doctor does not blame a settings file that belongs to the agent's user", async () => {
  const { dir, shell } = host();
  shell('chown nobody quorate/quorate.toml');
  const env = { SYSTEMD_UNIT_PATH: dir, QUORATE_SOCKET: '/run/quorate/missing.sock' };
  expect((await run('doctor', { env })).err).toContain('no agent can be reached');
});
