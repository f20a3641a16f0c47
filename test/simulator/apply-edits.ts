// Applies a mutant's edits (mutants.ts) to the source code. The files on disk stay untouched.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Plugin } from 'esbuild';
import { MUTANTS, type Mutant } from './mutants.ts';

export const REPO_ROOT = join(import.meta.dirname, '..', '..');

/** Returns the edited sources of the mutant with this name, by path. Without a name, it's empty. */
export function sourcesOfMutant(name: string | undefined): ReadonlyMap<string, string> {
  if (name === undefined) return new Map();
  const mutant = MUTANTS.find((candidate) => candidate.name === name);
  if (mutant === undefined) {
    throw new Error(`no mutant is called ${name}. To list them: npm run sim -- --mutate=list`);
  }
  return applyEdits(mutant, readEditableSources());
}

/** Returns a plugin that feeds esbuild these texts instead of the files at their paths. */
export function editedSourcesPlugin(texts: ReadonlyMap<string, string>): Plugin {
  return {
    name: 'edited-sources',
    setup(build) {
      build.onLoad({ filter: /\.ts$/ }, ({ path }) => {
        const contents = texts.get(path);
        return contents === undefined ? null : { contents, loader: 'ts' };
      });
    },
  };
}

/**
 * Returns the sources, by path, with a mutant's edits applied. Throws unless each edit's `find`
 * matches exactly once, so that an outdated edit can't silently do nothing or change the wrong
 * place.
 *
 * The match ignores layout, because even a rename can change how the formatter wraps a line. Write
 * `find` as one long line.
 */
export function applyEdits(
  { name, edits }: Mutant,
  sources: ReadonlyMap<string, string>,
): ReadonlyMap<string, string> {
  const texts = new Map([...sources].map(([path, text]) => [path, unwrapReturns(text)]));
  for (const { find, replace } of edits) {
    const pattern = patternIgnoringLayout(find);
    const paths = [...texts].flatMap(([path, text]) => (text.match(pattern) ?? []).map(() => path));
    if (paths.length !== 1) {
      throw new Error(
        `mutant ${name}: expected one match in the sources, found ${paths.length}: ${find}`,
      );
    }
    const path = paths[0]!;
    // We pass a function, because `$` has a special meaning in a replacement string.
    const mutated = texts.get(path)!.replace(pattern, () => replace);
    texts.set(path, mutated);
  }
  return texts;
}

/**
 * Returns a pattern that matches `code` with any whitespace between its tokens, and with or without
 * trailing commas.
 */
function patternIgnoringLayout(code: string): RegExp {
  const tokens = code.replaceAll(/,(?=\s*[)\]}])/g, '').match(/\w+|\S/g) ?? [];
  const patterns = tokens.map((token, i) => {
    const literal = token.replace(/\W/, '\\$&');
    const mayFollowComma = i > 0 && ')]}'.includes(token);
    return mayFollowComma ? `(?:,\\s*)?${literal}` : literal;
  });
  return new RegExp(patterns.join('\\s*'), 'g');
}

/**
 * A value that starts with a comment keeps its parentheses. Otherwise `return` would have no value
 * on its line, and would return undefined.
 */
function unwrapReturns(source: string): string {
  const wrapped = /^( *)(.*\breturn) \(\n\1 +(?![ /])(.*\n(?:\1 .*\n)*)\1\);/gm;
  return source.replaceAll(wrapped, '$1$2 $3$1;');
}

/** Returns the files that mutants may edit, as a map from path to contents. */
export function readEditableSources(): ReadonlyMap<string, string> {
  const paths = ['base/pure', 'membership', 'quorum', 'agent/leases', 'jobs'].flatMap((name) => {
    const folder = join(REPO_ROOT, 'src', name);
    return readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((path) =>
      join(folder, path),
    );
  });
  paths.push(join(REPO_ROOT, 'src', 'run', 'lease-holder.ts'));
  return new Map(
    paths.filter((path) => path.endsWith('.ts')).map((path) => [path, readFileSync(path, 'utf8')]),
  );
}
