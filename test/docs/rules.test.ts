// Checks that the rule numbers cited by comments, mutants and the simulator page match
// src/quorum/RULES.md.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { RULES as SWITCHES } from '../../scripts/simulator-page/stories.ts';
import { MUTANTS } from '../simulator/mutants.ts';
import { findScene } from '../simulator/scenes/index.ts';
import { root } from '../support/root.ts';

/** Names in RULES.md that look like a mutant or a scene, but aren't. */
const SETTINGS = ['or-reboot'];

const read = (file: string): string => readFileSync(join(root, file), 'utf8');
const citedIn = (text: string): string[] => text.match(/\bR\d+\b/g) ?? [];
const quotedIn = (text: string): string[] =>
  [...text.matchAll(/`([^`]+)`/g)].map(([, name]) => name!);

const files = ['src', 'test']
  .flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' }).map((file) =>
      join(folder, file),
    ),
  )
  .filter((file) => /\.(ts|md)$|\/lib\/quorate\/./.test(file));
const rules = [
  ...read('src/quorum/RULES.md').matchAll(/^## (R\d+) (.*)\n([\s\S]*?)(?=^## )/gm),
].map(([, number = '', title = '', text = '']) => {
  return { number, places: quotedIn(title), names: quotedIn(text) };
});

/** RULES.md gives paths relative to any of several folders. */
function filesAt(place: string): string[] {
  return files.filter((file) =>
    ['src/quorum', 'src/base/pure', 'src/network', 'src', 'test'].some((folder) =>
      file.startsWith(join(folder, place)),
    ),
  );
}

test('every cited rule exists', () => {
  const numbers = rules.map(({ number }) => number);
  expect(
    files.flatMap((file) =>
      citedIn(read(file))
        .filter((cited) => !numbers.includes(cited))
        .map((cited) => `${file}: ${cited}`),
    ),
  ).toEqual([]);
});

test('the files and folders that a rule names cite that rule', () => {
  const wrong = rules.flatMap(({ number, places, names }) =>
    [...places, ...names.filter((name) => name.endsWith('.ts'))]
      .filter((place) => !filesAt(place).some((file) => citedIn(read(file)).includes(number)))
      .map((place) => `${place}: ${number}`),
  );
  expect(wrong).toEqual([]);
});

test("a rule's evidence is either a scene or a mutant that removes that rule", () => {
  const wrong = rules.flatMap(({ number, names }) =>
    names
      .filter((name) => /^[a-z]+(-[a-z]+)+$/.test(name) && !SETTINGS.includes(name))
      .filter((name) => {
        const breaks = MUTANTS.find((mutant) => mutant.name === name)?.breaks;
        return breaks === undefined
          ? findScene(name) === null
          : breaks.length > 0 && !citedIn(breaks.join()).includes(number);
      })
      .map((name) => `${name}: ${number}`),
  );
  expect(wrong).toEqual([]);
});

test('`npm test` plays a scenario for each rule', () => {
  const covered = files
    .filter((file) => file.startsWith('test/scenarios/'))
    .map((file) => read(file).split('\n\n')[0]!)
    .filter((header) => !/module-tag slow/.test(header))
    .flatMap(citedIn);
  expect(rules.map(({ number }) => number).filter((rule) => !covered.includes(rule))).toEqual([]);
});

test('each switch on the simulator page removes the rule that it names', () => {
  for (const { rule, mutants } of SWITCHES) {
    expect(citedIn(MUTANTS.find(({ name }) => name === mutants[0])!.breaks.join())).toContain(rule);
  }
});
