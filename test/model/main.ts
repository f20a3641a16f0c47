// The entry point of `npm run model`, which checks one model and prints any counterexample.
// README.md explains the models, and searches.test.ts checks all of them.

import { spawnSync } from 'node:child_process';
import { runProgram, UsageError } from '../support/flags.ts';
import { search } from './rumur.ts';
import {
  type Constants,
  constantsOf,
  MODEL_FILES,
  readModel,
  switchesOf,
  withConstants,
} from './source.ts';

const HELP = `
npm run model -- MODEL [CONSTANT=VALUE …]

Tries every history of a small cluster, and prints a shortest one that violates a property. For
example, this removes the voters' wait:

  npm run model -- failover.m NO_WAIT=true

Exits with 0 if every property holds, 1 if not, and 64 for a usage error.

models
${MODEL_FILES.map((file) => `  ${file}`).join('\n')}
`;

await runProgram('model', HELP, { allowPositionals: true }, async ({ positionals }) => {
  const [file = '', ...settings] = positionals;
  if (!MODEL_FILES.includes(file)) {
    throw new UsageError(`name one of the models: ${MODEL_FILES.join(', ')}`);
  }
  const source = editedModel(file, settings);
  if (['rumur', 'gcc'].some((program) => spawnSync(program, ['--version']).status !== 0)) {
    process.stderr.write('this needs Rumur and a C compiler\ntry: apt-get install rumur gcc\n');
    return 1;
  }

  process.stderr.write(`checking ${file}, which takes minutes for the larger sizes …\n`);
  const { violation, isLivenessSkipped, output } = await search(source);
  process.stdout.write(output);
  if (violation === null && isLivenessSkipped) {
    process.stdout.write("\nliveness wasn't checked, because a cover property was missed");
  }
  // A cover property may be out of reach at this size. The checker counts that as an error.
  process.stdout.write(`\n${violation ?? 'no property is violated'}\n`);
  return violation === null ? 0 : 1;
});

/** Returns the model with the constants from the command line, or throws a UsageError. */
function editedModel(file: string, settings: readonly string[]): string {
  const source = readModel(file);
  const constants: Constants = Object.fromEntries(
    settings.map((setting) => {
      const [, name, value] = /^([A-Z_]+)=(0|[1-9]\d*|true|false)$/.exec(setting) ?? [];
      if (name === undefined || value === undefined) {
        throw new UsageError(`${setting}: write it like HOSTS=3 or NO_WAIT=true`);
      }
      if (!constantsOf(source).includes(name)) {
        throw new UsageError(`${file} has no ${name}, only ${constantsOf(source).join(', ')}`);
      }
      if (switchesOf(source).includes(name) && /^\d/.test(value)) {
        throw new UsageError(`${name} is a switch: write ${name}=true`);
      }
      return [name, JSON.parse(value)];
    }),
  );
  return withConstants(source, constants);
}
