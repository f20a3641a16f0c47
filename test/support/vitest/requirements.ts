// What some tests need from the machine. A test names its needs as tags, as in `{ tags: 'root' }`.
// If one isn't met, Vitest skips the test, and the summary of `npm test` says why.

import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import type { TestTagDefinition } from 'vitest/config';
import { withoutSessions } from '../../../src/services/systemd/login-sessions.ts';
import { netlabObstacle } from '../netlab/index.ts';
import { hasHistory } from '../older-revision.ts';
import { findChromium } from '../programs/browser.ts';

/** Our PATH plus the folders of administrative tools, which aren't on every user's PATH. */
export const PATH_WITH_SBIN = `${process.env.PATH}:/usr/sbin:/sbin`;

/** Probes this machine, and returns the definition of each tag for vitest.config.ts. */
export function requirementTags(): TestTagDefinition[] {
  const isRoot = process.getuid?.() === 0;
  const addresses = Object.values(networkInterfaces()).flat();
  const hostsObstacle = netlabObstacle();
  return [
    defineTag('root', 'root', isRoot),
    defineTag('mounts', 'root and mount namespaces', isRoot && succeeds('unshare --mount true')),
    defineTag('cgroups', 'root and writable cgroups', isRoot && succeeds(CGROUP_TRIAL_SCRIPT)),
    defineTag(
      'limits',
      'root and cgroups of version 1',
      succeeds('test -w /sys/fs/cgroup/memory/tasks'),
    ),
    defineTag('hosts', `network namespaces (${hostsObstacle})`, hostsObstacle === null),
    defineTag(
      'time-namespaces',
      'root and time namespaces',
      succeeds('unshare --time --fork true'),
    ),
    defineTag('user-namespaces', 'user namespaces', succeeds('unshare -rpf --mount-proc true')),
    defineTag(
      'ipv6',
      'the address ::1',
      addresses.some((entry) => entry?.address === '::1'),
    ),
    defineTag(
      'no-agent',
      'a machine without /run/quorate and /etc/quorate',
      !existsSync('/run/quorate') && !existsSync('/etc/quorate'),
    ),
    defineTag('other-users', 'root and setpriv', isRoot && succeeds('setpriv --reuid=nobody true')),
    defineTag('pam-systemd', 'pam_systemd', withoutSessions() !== ''),
    defineTag('perl', 'Perl with Time::HiRes', succeeds('perl -MTime::HiRes -e 1')),
    defineTag('history', "git and this repository's history", hasHistory()),
    defineTag('chromium', 'Chromium', findChromium() !== null),
    ...PROGRAMS.map((name) =>
      defineTag(name, `the program ${name}`, succeeds(`command -v ${name}`)),
    ),
  ];
}

/** The programs that a test can require. Each has a tag of the same name. */
const PROGRAMS = [
  'arping',
  'busybox',
  'conntrack',
  'curl',
  'dnsmasq',
  'gcc',
  'haproxy',
  'ip',
  'lintian',
  'nginx',
  'pgrep',
  'prometheus',
  'promtool',
  'python3',
  'rumur',
  'strace',
  'systemd-notify',
];

/** A shell script that succeeds if we may create a cgroup of version 2. */
const CGROUP_TRIAL_SCRIPT =
  'trial=$(findmnt -nfo TARGET -t cgroup2) && trial=$trial/quorate-trial-$$ && mkdir "$trial" && rmdir "$trial"';

/**
 * Defines a tag whose tests are skipped unless `isMet`. `needs` completes the message "Skipped 3
 * tests: needs …".
 */
function defineTag(name: string, needs: string, isMet: boolean): TestTagDefinition {
  return { name, description: needs, ...(!isMet && { skip: true }) };
}

function succeeds(script: string): boolean {
  return spawnSync('/bin/sh', ['-c', script], { env: { PATH: PATH_WITH_SBIN } }).status === 0;
}
