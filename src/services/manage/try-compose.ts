// Lets `services add` and `services fetch` report a bad Compose file before they write anything.
//
// The service's user may control the Compose file, which can make Compose open other files and
// fetch remote ones. So Compose must not read it with our root privileges. We run the check in a
// transient systemd unit that has the service's user and environment.
//
// This is only an early warning. For safety, the same check runs again before each start of the
// service (../systemd/compose.ts).

import { type SpawnSyncReturns, spawnSync } from 'node:child_process';
import type { Refusal } from '../../base/pure/refusal.ts';
import { composeCheckOf } from '../systemd/compose.ts';

/** The properties that we copy from the service's unit to the transient one. */
const COPIED_PROPERTIES = [
  'User',
  'Group',
  'SupplementaryGroups',
  'DynamicUser',
  'WorkingDirectory',
  'Environment',
  'EnvironmentFiles',
];

/**
 * Checks the Compose file of `command`, and returns why the service's `unit` would refuse to start.
 * Returns null if the file is fine, or if `command` isn't a single `docker compose up`.
 */
export function tryCompose(
  command: string,
  unit: string,
  env: Readonly<Record<string, string>>,
): Refusal {
  const checkCommand = composeCheckOf(command);
  if (checkCommand === null) return null;
  const showResult = run('systemctl', ['show', unit, `--property=${COPIED_PROPERTIES.join(',')}`]);
  if (showResult.status !== 0) return reasonOf(showResult);
  const propertyLines = showResult.stdout.split('\n').filter((line) => /=./.test(line));
  const options = [
    ...propertyLines.map((line) => `--property=${toUnitFileSyntax(line)}`),
    ...Object.entries(env).map(([name, value]) => `--setenv=${name}=${value}`),
  ];
  const checkResult = run(
    'systemd-run',
    ['--quiet', '--pipe', '--wait', '--collect', ...options, '/bin/sh'],
    checkCommand,
  );
  return checkResult.status === 0 ? null : reasonOf(checkResult);
}

/** Converts a line from `systemctl show` to the syntax of a unit file. */
function toUnitFileSyntax(line: string): string {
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

/** Returns the error message of a program that failed. */
function reasonOf({ error, stderr }: SpawnSyncReturns<string>): string {
  // The message may come from `quorate services check-compose`. Strip its "quorate: " prefix and
  // its hint, because our own message will have both.
  return error?.message ?? stderr.replace(/^quorate: |^ {2}\u2192 .*/gm, '').trim();
}
