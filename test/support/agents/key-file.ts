// Creates a key file for a test, like `openssl rand -base64 32`.

import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDir } from '../temporary.ts';

export function newKeyFile(): string {
  const path = join(temporaryDir(), 'key');
  writeFileSync(path, `${randomBytes(32).toString('base64')}\n`, { mode: 0o600 });
  return path;
}
