// `node scripts/run.mjs FOLDER …` runs FOLDER/main.ts. Node 20 can't run TypeScript, so we bundle
// it first.

import { renameSync } from 'node:fs';
import { basename, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { root, setUp } from './setup.mjs';

const [folder] = process.argv.splice(2, 1);
if (folder === undefined) throw new Error('usage: node scripts/run.mjs FOLDER …');
setUp();
const { buildSync } = await import('esbuild');
// The bundle sits as deep in the tree as its source, so relative paths still work. We replace it
// atomically, because another run may be starting a worker thread from it.
const program = join(root, '.cache', basename(folder), 'main.mjs');
const temporary = `${program}.${process.pid}`;
buildSync({
  entryPoints: [join(root, folder, 'main.ts')],
  outfile: temporary,
  bundle: true,
  platform: 'node',
  format: 'esm',
  target: 'node20',
  packages: 'external',
  sourcemap: 'inline',
});
renameSync(temporary, program);
process.setSourceMapsEnabled(true);
await import(pathToFileURL(program).href);
