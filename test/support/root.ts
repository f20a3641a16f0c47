// The path of the repository's top folder. Import it from here, rather than computing it elsewhere.
//
// `npm run bench`, `pictures` and `nemesis` bundle their helpers into one file (scripts/run.mjs),
// where `import.meta.dirname` is the bundle's folder. That folder is two levels below the top, just
// like this one, so the path below is right in both cases.

import { join } from 'node:path';

export const root = join(import.meta.dirname, '..', '..');
