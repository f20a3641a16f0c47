// The path of the repository's top folder. Import it from here, rather than computing it elsewhere.
//
// scripts/run.mjs bundles programs such as `npm run bench` into .cache/NAME, which changes
// `import.meta.dirname`. The path below still works, because .cache/NAME and test/support are both
// two levels below the top.

import { join } from 'node:path';

export const root = join(import.meta.dirname, '..', '..');
