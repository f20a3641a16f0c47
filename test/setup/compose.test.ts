// What can be checked in docker-compose.yml without Docker.

import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { examplesOf } from '../support/markdown.ts';

const text = readFileSync(new URL('../../docker-compose.yml', import.meta.url), 'utf8');

test('only one service builds the image, and the others never pull it', () => {
  const services = Object.values<object>(parse(text, { merge: true }).services);
  expect(services.filter((service) => 'build' in service)).toMatchObject([{ image: 'quorate' }]);
  for (const service of services.filter((service) => !('build' in service))) {
    expect(service).toMatchObject({ image: 'quorate', pull_policy: 'never' });
  }
});

test('the manual shows the same commands as the header', () => {
  const manual = examplesOf('start', 'sh').join('\n');
  expect(manual.match(/^docker (?!run ).*/gm) ?? []).toEqual(text.match(/(?<=^# +)docker .*/gm));
});
