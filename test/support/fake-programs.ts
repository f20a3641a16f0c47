// Replaces programs such as systemctl with shell scripts.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { onTestFinished, vi } from 'vitest';
import { scratchDirectory } from './temporary.ts';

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
