// Checks that the models, the simulator's mutants and src/quorum/RULES.md name each other. That
// can't show that a model is faithful, but it makes whoever changes one of them look at the others.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { MUTANTS } from '../simulator/mutants.ts';
import { root } from '../support/root.ts';
import { SIZES } from './sizes.ts';
import { constantsOf, coversOf, MODEL_FILES, readModel, switchesOf } from './source.ts';

const rulesText = readFileSync(join(root, 'src', 'quorum', 'RULES.md'), 'utf8');
const rules = [...rulesText.matchAll(/^## (R\d+) .*\n([\s\S]*?)(?=^## )/gm)].map(
  ([, number = '', text = '']) => {
    const paragraph = text.split('\n\n').find((part) => part.startsWith('*Models:* ')) ?? '';
    const models = [...paragraph.matchAll(/`([\w-]+\.m)`/g)].map(([, file]) => file!);
    return { number, paragraph, models };
  },
);

test.each(rules)('$number names its models, or says why it has none', ({ paragraph, models }) => {
  if (models.length === 0) expect(paragraph).toMatch(/^\*Models:\* none, because \S/);
  expect(MODEL_FILES).toEqual(expect.arrayContaining(models));
});

describe.each(MODEL_FILES)('%s', (file) => {
  const source = readModel(file);
  const [opening = ''] = source.split(/^const$/m);
  const modeledRules = rules
    .filter(({ models }) => models.includes(file))
    .map(({ number }) => number);

  test('cites the rules that name it, and says what it leaves out', () => {
    expect(modeledRules).not.toEqual([]);
    expect(opening.match(/\bR\d+\b/g)).toEqual(expect.arrayContaining(modeledRules));
    expect(opening).toMatch(/^-- Left out:/m);
  });

  test('has switches and cover properties', () => {
    expect(switchesOf(source)).not.toEqual([]);
    expect(coversOf(source)).not.toEqual([]);
  });

  test.each(switchesOf(source))('%s has a mutant that removes one of those rules', (name) => {
    const mutantName = name.toLowerCase().replaceAll('_', '-');
    const mutant = MUTANTS.find((candidate) => candidate.name === mutantName);
    expect(mutant?.caughtBy).toBeTypeOf('string');
    const broken: string[] = mutant!.breaks.join().match(/\bR\d+\b/g) ?? [];
    expect(modeledRules.filter((number) => broken.includes(number))).not.toEqual([]);
  });

  test('has sizes, which only set its own constants and no switch', () => {
    const { small, large, forSwitches = {} } = SIZES[file]!;
    const names = [...small, ...large, ...Object.values(forSwitches)].flatMap(Object.keys);
    const sizeNames = constantsOf(source).filter((name) => !switchesOf(source).includes(name));
    expect(sizeNames).toEqual(expect.arrayContaining([...new Set(names)]));
    expect(switchesOf(source)).toEqual(expect.arrayContaining(Object.keys(forSwitches)));
  });
});
