// Keeps the table in the manual in step with test/incidents. To regenerate it, run
// `npx vitest run test/docs/incidents.test.ts --update`.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import type { Incident } from '../incidents/incident.ts';
import { root } from '../support/root.ts';

const CASES = join(root, 'test/incidents');
const PAGE = join(root, 'src/manual/incidents.md');
const HEADER = '| Situation | What happens | Report |\n|---|---|---|\n';

test('the manual lists every incident with its outcome and its sources', async () => {
  const rows = readdirSync(CASES)
    .filter((file) => file.endsWith('.test.ts'))
    .sort()
    .flatMap(incidentsIn)
    .map(rowOf);
  const [before, after] = readFileSync(PAGE, 'utf8').split(/(?:^\|.*\n)+/m);
  await expect([before, HEADER, ...rows, after].join('')).toMatchFileSnapshot(PAGE);
});

/** Importing the file would run its tests, so this evaluates only their declarations. */
function incidentsIn(file: string): Incident[] {
  const [, ...calls] = readFileSync(join(CASES, file), 'utf8').split(/^ *incident\(/m);
  return calls.map((call) => runInNewContext(`(${call.split(/,\s+async \(/)[0]})`, {}, file));
}

function rowOf(incident: Incident): string {
  const { situation, message, sources } = incident;
  const quote = message === undefined ? '' : ` "${message}"`;
  return `| ${situation} | ${outcomeOf(incident)}${quote} | ${sources.map(linkTo).join(', ')} |\n`;
}

function outcomeOf(incident: Incident): string {
  if ('fails' in incident) return `**Fails.** ${incident.fails}`;
  return incident.survives === true ? 'Survives.' : `Survives. ${incident.survives}`;
}

function linkTo(source: string): string {
  return `[${source.split('/')[1]}](https://github.com/${source.replace('#', '/issues/')})`;
}
