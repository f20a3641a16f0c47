// The script that removes a unit's drop-in, in a scratch directory and with a fake systemctl.
// ../../soak/removal.test.ts tries it with the real systemd, and with reboots.

import { spawnSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { fakePrograms } from '../../support/fakes/fake-programs.ts';
import { scratchDirectory } from '../../support/temporary.ts';

const UNBIND = join(import.meta.dirname, '../../../src/services/host/usr/lib/quorate/unbind');
const ANSWERS = `case $1 in
  show) echo Id=web.service; echo Names=web.service www.service; echo WantedBy= ;;
esac`;
const BLOCKED = ['zz-quorate-blocked.conf'];

/** Runs the script for a unit, among these other files. Returns the drop-ins that remain. */
function unbind(
  systemctl: string,
  files: Readonly<Record<string, string>> = {},
  { unit = 'web.service', root = scratchDirectory() } = {},
) {
  const dropIn = `/etc/systemd/system/${unit}.d/zz-quorate.conf`;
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
  expect(stdout).toContain('this would start it here: a.service.\n');
  expect(stdout).toMatch(/: rm \S+ && systemctl daemon-reload && systemctl enable --now web/);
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
  ['/etc/monit/conf.d/web', '  start program = "/etc/init.d/web start"'],
  ['/etc/cron.daily/web', 'service "web"  restart'],
  ['/etc/cron.daily/all', 'systemctl restart db \\\n  web'],
  ['/etc/systemd/system/all.service', 'Wants=db.service \\\n  web.service'],
  ['/etc/logrotate.d/web', '\tinvoke-rc.d web restart'],
  ['/etc/cron.d/enable', '@reboot root sleep 1; systemctl enable --now web'],
  ['/etc/cron.d/alias', '@reboot root systemctl restart www'],
  ['/usr/lib/systemd/system/kick.service', 'ExecStart=systemctl start web'],
  // systemd only reports the dependencies of units that it has loaded.
  ['/etc/systemd/system/report.service', 'Requires=web.service'],
  ['/usr/lib/systemd/system/connection@.service', 'Wants = db.service web.service'],
  ['/usr/lib/systemd/system/shop.target.wants/web.service', ''],
])('a unit that %s starts is blocked', (path, text) => {
  const { stdout, dropIns } = unbind(ANSWERS, { [path]: text });
  expect(dropIns).toEqual(BLOCKED);
  expect(stdout).toContain(path);
});

test('a starter is found through a symbolic link', () => {
  const root = scratchDirectory();
  mkdirSync(`${root}/etc`);
  symlinkSync(`${root}/opt/start`, `${root}/etc/start`);
  const files = { '/opt/start': 'systemctl start web' };
  expect(unbind(ANSWERS, files, { root }).dropIns).toEqual(BLOCKED);
});

test.each([
  ['/etc/systemd/system/dump@.service', 'Wants=db@%i.service'],
  ['/etc/cron.d/db', String.raw`@reboot root systemctl start 'db@a\x2db'`],
])('an instance of a template is blocked if %s starts it', (path, text) => {
  const unit = String.raw`db@a\x2db.service`;
  const answers = `[ $1 != show ] || printf '%s\\n' 'Id=${unit}'`;
  expect(unbind(answers, { [path]: text }, { unit }).dropIns).toEqual(BLOCKED);
});

// An upgrade may have renamed the unit here, while another host still runs it under the old name.
test('a unit that has become an alias is blocked under its new name', () => {
  const answers = `${ANSWERS}; [ $1 != show ] || echo WantedBy=shop.service`;
  const root = scratchDirectory();
  expect(unbind(answers, {}, { unit: 'www.service', root }).dropIns).toEqual([]);
  expect(readdirSync(`${root}/etc/systemd/system/web.service.d`)).toEqual(BLOCKED);
});

test('a link in a .wants directory counts even if it leads nowhere', () => {
  const root = scratchDirectory();
  const wants = `${root}/usr/lib/systemd/system/report.service.wants`;
  mkdirSync(wants, { recursive: true });
  symlinkSync('../web.service', `${wants}/web.service`);
  expect(unbind(ANSWERS, {}, { root }).dropIns).toEqual(BLOCKED);
});

test("the unit's own init script blocks nothing", () => {
  const text = `echo "Running '/etc/init.d/web start' failed"`;
  const files = { '/etc/init.d/web': text, '/etc/rc2.d/K01web': text };
  expect(unbind(ANSWERS, files).dropIns).toEqual([]);
});

test("a package's unused example blocks nothing", () => {
  const files = { '/etc/monit/conf-available/web': 'start program = "/etc/init.d/web start"' };
  expect(unbind(ANSWERS, files).dropIns).toEqual([]);
});

// The user postgres owns /etc/postgresql, and systemd ends a line at a carriage return.
test('file names cannot add lines to the blocker, or make it long', () => {
  const root = scratchDirectory();
  const names = Array.from({ length: 50 }, (_, i) => `/etc/db/${i}\r[Service]\rUser=root\n[x`);
  const plainNames = Array.from({ length: 50 }, (_, i) => `/etc/db/${'x'.repeat(100)}${i}`);
  const files = [...names, ...plainNames].map((name) => [name, 'systemctl start web']);
  unbind(ANSWERS, Object.fromEntries(files), { root });

  const blocker = readFileSync(`${root}/etc/systemd/system/web.service.d/${BLOCKED}`, 'utf8');
  expect(blocker).toMatch(/^# [ -~]{1,1000}\n# [ -~]+\n\[Unit\]\n/);
});

test.each([
  '; Afterward, run systemctl restart web',
  'systemctl restart php && logger "restarted the web stack"',
  'echo "Usage: /etc/init.d/web {start|stop}"',
  'systemctl disable --now web',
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
