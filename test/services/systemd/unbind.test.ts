// The script that removes a unit's drop-in, in a scratch directory and with a fake systemctl.
// ../../soak/removal.test.ts tries it with the real systemd, and with reboots.

import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { fakePrograms } from '../../support/fakes/fake-programs.ts';
import { scratchDirectory } from '../../support/temporary.ts';

const UNBIND = join(import.meta.dirname, '../../../src/services/host/usr/lib/quorate/unbind');
const ANSWERS = 'case $1 in show) echo Id=web.service; echo WantedBy= ;; esac';
const BLOCKED = ['zz-quorate-blocked.conf'];

/** Runs the script for web.service, among these other files. Returns the drop-ins that remain. */
function unbind(systemctl: string, files: Readonly<Record<string, string>> = {}) {
  const root = scratchDirectory();
  const dropIn = '/etc/systemd/system/web.service.d/zz-quorate.conf';
  for (const [path, text] of Object.entries({ [dropIn]: '', ...files })) {
    mkdirSync(dirname(root + path), { recursive: true });
    writeFileSync(root + path, `${text}\n`);
  }
  fakePrograms({ systemctl });
  const { stdout, status } = spawnSync(UNBIND, [root + dropIn], { encoding: 'utf8' });
  const directory = dirname(root + dropIn);
  return { stdout, status, dropIns: existsSync(directory) ? readdirSync(directory) : [] };
}

test('a unit that nothing starts is freed', () => {
  expect(unbind(ANSWERS)).toEqual({
    stdout: expect.stringContaining('does not start at boot'),
    status: 0,
    dropIns: [],
  });
});

test.each([
  'WantedBy',
  'RequiredBy',
  'BoundBy',
  'UpheldBy',
  'TriggeredBy',
  'OnFailureOf',
  'OnSuccessOf',
])('a unit with %s is blocked, and the message says why and how to undo that', (property) => {
  const { stdout, dropIns } = unbind(`${ANSWERS}; [ $1 != show ] || echo ${property}=a.service`);
  expect(dropIns).toEqual(BLOCKED);
  expect(stdout).toMatch(/start it here: a\.service\.\n.*: rm \S+ && systemctl daemon-reload\n$/);
});

test.each([
  ['systemd does not answer', 'exit 1'],
  ['systemctl ignores us, as in a chroot', 'exit 0'],
  ['a start is queued', `${ANSWERS}; [ $1 != list-jobs ] || echo '7 web.service start waiting'`],
])('a unit is blocked if %s', (_, systemctl) => {
  expect(unbind(systemctl).dropIns).toEqual(BLOCKED);
});

test.each([
  ['/usr/share/dbus-1/system-services/org.web.service', 'SystemdService=web.service'],
  ['/etc/udev/rules.d/99-web.rules', 'ACTION=="add", ENV{SYSTEMD_WANTS}+="web.service"'],
  ['/var/spool/cron/crontabs/root', '0 4 * * * /bin/systemctl restart db web'],
  ['/etc/letsencrypt/renewal-hooks/post/web', "systemctl --no-block start 'web.service'"],
  ['/etc/rc.local', 'service web start'],
])('a unit that %s starts is blocked', (path, text) => {
  const { stdout, dropIns } = unbind(ANSWERS, { [path]: text });
  expect(dropIns).toEqual(BLOCKED);
  expect(stdout).toContain(path);
});

test.each([
  '# Afterward, run systemctl restart web',
  'systemctl reload web',
  'systemctl try-restart web',
  'systemctl start web-backup',
  'systemctl start web.timer',
  'systemctl start cobweb',
  'After=web.service',
])('the line `%s` does not block it', (text) => {
  expect(unbind(ANSWERS, { '/etc/script': text }).dropIns).toEqual([]);
});

test('the old drop-in stays if the unit cannot be blocked', () => {
  const obstacle = '/etc/systemd/system/web.service.d/zz-quorate-blocked.conf.new/file';
  const { status, dropIns } = unbind('exit 1', { [obstacle]: '' });
  expect(status).not.toBe(0);
  expect(dropIns).toContain('zz-quorate.conf');
});
