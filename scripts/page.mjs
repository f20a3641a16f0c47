// Compiles the agent's web page, for the build and for tests that run from source.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { buildSync } from 'esbuild';
import { root } from './setup.mjs';

/** @returns {import('../src/monitor/page/index.ts').PageSources} */
export function compilePage() {
  const folder = join(root, 'src/monitor/page');
  const { outputFiles } = buildSync({
    absWorkingDir: folder,
    entryPoints: ['page.ts'],
    bundle: true,
    write: false,
  });
  return {
    html: readFileSync(join(folder, 'page.html'), 'utf8'),
    css: readFileSync(join(folder, 'page.css'), 'utf8'),
    js: outputFiles.map(({ text }) => text).join(''),
  };
}
