// Lets `services add` report a bad Compose file before it writes anything.
//
// `add` runs as root, but the file may belong to the service's user, and a Compose file can make
// its reader open other files and fetch remote ones. So the check runs in a transient unit with the
// service's user and environment. The check that counts is the one before each start.

import { spawnSync } from 'node:child_process';
import { EXIT, Failure } from '../../cli/failure.ts';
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

/** Throws a Failure if `command` is a `docker compose up` that `unit` would refuse to start. */
export function tryCompose(
  command: string,
  unit: string,
  env: Readonly<Record<string, string>>,
): void {
  const check = composeCheckOf(command);
  if (check === null) return;
  const shown = outputOf('systemctl', ['show', unit, `--property=${SETTINGS.join(',')}`]);
  const settings = shown.split('\n').filter((line) => /=./.test(line));
  const options = [
    ...settings.map((line) => `--property=${asSetting(line)}`),
    ...Object.entries(env).map(([name, value]) => `--setenv=${name}=${value}`),
  ];
  outputOf(
    'systemd-run',
    ['--quiet', '--pipe', '--wait', '--collect', ...options, '/bin/sh'],
    check,
  );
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

function outputOf(program: string, args: readonly string[], input = ''): string {
  const { status, stdout, stderr, error } = spawnSync(program, args, { input, encoding: 'utf8' });
  if (status === 0) return stdout;
  // The check is a quorate command too, so its message already has a prefix and a hint.
  const reason = error?.message ?? stderr.replace(/^quorate: |^ {2}\u2192 .*/gm, '').trim();
  throw new Failure(
    EXIT.failure,
    `services add: ${reason}`,
    'see the section on containers: quorate help services',
  );
}
