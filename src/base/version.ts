// The version of this program, from package.json.

import { readFileSync } from 'node:fs';

/** Set by scripts/build.mjs, and undefined when we run from source. */
declare const PACKAGE_VERSION: string | undefined;

export const VERSION: string =
  typeof PACKAGE_VERSION === 'undefined'
    ? JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8')).version
    : PACKAGE_VERSION;
