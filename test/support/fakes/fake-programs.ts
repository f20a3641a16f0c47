// Replaces programs such as systemctl with shell scripts.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { onTestFinished, vi } from 'vitest';
import { scratchDirectory } from '../temporary.ts';

/**
 * What `systemctl show` says about a unit that runs as the same user as the tests, so that its
 * checks need no change of user. A dynamic user works even if ours isn't in /etc/passwd.
 */
export const OWN_ACCOUNT = `DynamicUser=yes\nUID=${process.getuid?.()}\nGID=${process.getgid?.()}`;

/** Puts the scripts at the front of PATH until the test ends, and returns their directory. */
export function fakePrograms(scripts: Readonly<Record<string, string>>): string {
  const directory = scratchDirectory();
  for (const [name, script] of Object.entries(scripts)) {
    writeFileSync(join(directory, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  }
  vi.stubEnv('PATH', `${directory}:${process.env.PATH}`);
  onTestFinished(() => void vi.unstubAllEnvs());
  return directory;
}
