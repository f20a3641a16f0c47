// The clone's top folder.
//
// `npm run bench`, `pictures` and `nemesis` bundle their helpers into one file, two folders below
// the top (scripts/run.mjs). So only a file at this depth can find it from its own location.

import { join } from 'node:path';

export const root = join(import.meta.dirname, '..', '..');
