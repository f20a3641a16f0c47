// Replaces programs such as systemctl with shell scripts.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { onTestFinished, vi } from 'vitest';
import { scratchDirectory } from '../temporary.ts';

/**
 * The output of `systemctl show` for a unit that runs as the tests' user. quorate runs a service's
 * shell checks as its unit's user, so with this output it needn't switch users. `DynamicUser`
 * makes this work even if the user isn't in /etc/passwd.
 */
export const OWN_ACCOUNT_PROPERTIES = `DynamicUser=yes\nUID=${process.getuid?.()}\nGID=${process.getgid?.()}`;

/**
 * Installs fake programs at the front of PATH until the test ends, and returns their directory.
 * `scripts` maps each program's name to the body of its shell script.
 */
export function fakePrograms(scripts: Readonly<Record<string, string>>): string {
  const directory = scratchDirectory();
  for (const [name, script] of Object.entries(scripts)) {
    writeFileSync(join(directory, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  }
  vi.stubEnv('PATH', `${directory}:${process.env.PATH}`);
  onTestFinished(() => void vi.unstubAllEnvs());
  return directory;
}
