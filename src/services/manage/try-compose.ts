// Lets `services add` and `services fetch` report a bad Compose file before they write anything.
//
// They run as root, but the file may belong to the service's user, and a Compose file can make
// its reader open other files and fetch remote ones. So the check runs in a transient unit with the
// service's user and environment. The check that counts is the one before each start.

import { type SpawnSyncReturns, spawnSync } from 'node:child_process';
import type { Refusal } from '../../base/pure/refusal.ts';
import { composeCheckOf } from '../systemd/compose.ts';

const SETTINGS = [
  'User',
  'Group',
  'SupplementaryGroups',
  'DynamicUser',
  'WorkingDirectory',
  'Environment',
  'EnvironmentFiles',
];

/** If `command` is a `docker compose up` that `unit` would refuse to start, returns why. */
export function tryCompose(
  command: string,
  unit: string,
  env: Readonly<Record<string, string>>,
): Refusal {
  const check = composeCheckOf(command);
  if (check === null) return null;
  const shown = run('systemctl', ['show', unit, `--property=${SETTINGS.join(',')}`]);
  if (shown.status !== 0) return reasonOf(shown);
  const settings = shown.stdout.split('\n').filter((line) => /=./.test(line));
  const options = [
    ...settings.map((line) => `--property=${asSetting(line)}`),
    ...Object.entries(env).map(([name, value]) => `--setenv=${name}=${value}`),
  ];
  const checked = run(
    'systemd-run',
    ['--quiet', '--pipe', '--wait', '--collect', ...options, '/bin/sh'],
    check,
  );
  return checked.status === 0 ? null : reasonOf(checked);
}

/** `systemctl show` prints these two differently from how a unit file spells them. */
function asSetting(line: string): string {
  return line
    .replace(/^WorkingDirectory=!/, 'WorkingDirectory=-')
    .replace(
      /^EnvironmentFiles=(.*) \(ignore_errors=(\w+)\)$/,
      (_, path, ignore) => `EnvironmentFile=${ignore === 'yes' ? '-' : ''}${path}`,
    );
}

function run(program: string, args: readonly string[], input = ''): SpawnSyncReturns<string> {
  return spawnSync(program, args, { input, encoding: 'utf8' });
}

function reasonOf({ error, stderr }: SpawnSyncReturns<string>): string {
  // The check is a quorate command too, so its message already has a prefix and a hint.
  return error?.message ?? stderr.replace(/^quorate: |^ {2}\u2192 .*/gm, '').trim();
}
