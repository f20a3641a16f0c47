// Checks that the folders in src only import what src/ARCHITECTURE.md allows, and that no type name
// has two meanings.

import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { root } from '../support/root.ts';

const page = readFileSync(join(root, 'src/ARCHITECTURE.md'), 'utf8');
const files = readdirSync(join(root, 'src'), { recursive: true, encoding: 'utf8' }).filter((file) =>
  file.endsWith('.ts'),
);
/** Every import in src, as a pair of the importing file and the imported file or package. */
const imports = files
  .map((file) => join('src', file))
  .flatMap((file) =>
    [
      ...readFileSync(join(root, file), 'utf8').matchAll(
        /^(?! *(?:\*|\/\/)).*(?:from |import\()'([^']+)'/gm,
      ),
    ].map(([, name = '']) => {
      return { file, imported: name.startsWith('.') ? join(dirname(file), name) : name };
    }),
  );

/** The folders in each row of the table below this heading. */
function foldersIn(heading: string): string[][] {
  const table = page.split(`\n## ${heading}\n`)[1]!.split('\n## ')[0]!;
  return [...table.matchAll(/^\| (`.*?) \|/gm)].map(([, cell = '']) =>
    [...cell.matchAll(/`([a-z/-]+)`/g)].map(([, name]) => name!),
  );
}

/** The imports that point to a folder in a later row. */
function forbiddenImports(rows: readonly string[][]): string[] {
  const rowOf = (path: string): number =>
    rows.findIndex((row) => row.some((folder) => path.startsWith(`src/${folder}/`)));
  return imports
    .filter(({ file, imported }) => rowOf(imported) > rowOf(file) && rowOf(file) >= 0)
    .map(({ file, imported }) => `${file}: ${imported}`);
}

test('a folder only imports those above it in the table', () => {
  expect(forbiddenImports(foldersIn('Folders'))).toEqual([]);
});

test('a core folder only imports those above it in the table, and outsiders only import top-level core files', () => {
  expect(forbiddenImports(foldersIn('The core'))).toEqual([]);
  const inside = imports.filter(
    ({ file, imported }) => !file.startsWith('src/quorum/') && /^src\/quorum\/.*\//.test(imported),
  );
  expect(inside).toEqual([]);
});

test.each([
  ['membership', 'The member list'],
  ['library', 'The library'],
])('each folder in %s is in its table, and only imports those above it', (parent, heading) => {
  const rows = foldersIn(heading);
  const folders = new Set(files.map(dirname).filter((folder) => dirname(folder) === parent));
  expect(new Set(rows.flat())).toEqual(folders);
  expect(forbiddenImports(rows)).toEqual([]);
});

test('membership imports nothing but itself and base/pure', () => {
  const membershipImports = imports.filter(({ file }) => file.startsWith('src/membership/'));
  expect(
    membershipImports.filter(({ imported }) => !/^src\/(membership|base\/pure)\//.test(imported)),
  ).toEqual([]);
});

// Phi adapts to the network, so it has no bound that a safety argument could rely on.
test('outside operator/, the quorum reads neither phi nor suspicion', () => {
  const opinions =
    /\.(phi|phiOf|suspectSince|probe|isDoubted|isReachable|sentAtByAge|liveCount|randomPeers|nextCountedSuspects|countedSuspects)\b|(?<!situation)\.isLive\b|list\.notLive\b/g;
  const deciding = files.filter(
    (file) => file.startsWith('quorum/') && !file.startsWith('quorum/operator/'),
  );
  const reads = deciding.flatMap((file) => {
    const found = readFileSync(join(root, 'src', file), 'utf8').match(opinions) ?? [];
    return [...new Set(found)].map((name) => `${file}: ${name}`);
  });

  expect(reads.sort()).toEqual([
    // How often a gossip-only member looks up its seeds. It plays no part in the quorum.
    'quorum/joining/cluster-finder.ts: .liveCount',
    // Whether there's anyone left to say goodbye to, once all commands are dead.
    'quorum/lifecycle/lifecycle.ts: .liveCount',
    // The debug log says why a host is suspect.
    'quorum/node.ts: .probe',
  ]);
});

test('there are no import cycles between files, even for types', () => {
  const cycles: string[] = [];
  const visited = new Set<string>();
  const visit = (file: string, path: readonly string[]): void => {
    if (path.includes(file)) cycles.push([...path.slice(path.indexOf(file)), file].join(' -> '));
    if (visited.has(file)) return;
    visited.add(file);
    for (const edge of imports) if (edge.file === file) visit(edge.imported, [...path, file]);
  };
  for (const file of files) visit(join('src', file), []);
  expect(cycles).toEqual([]);
});

test('base, client and library need no packages, and encryption needs no files or sockets', () => {
  // croner is bundled into the library (scripts/build.mjs).
  const packages = imports.filter(
    ({ file, imported }) =>
      /^src\/(base|client|library)\//.test(file) && !/^(src\/|node:|croner$)/.test(imported),
  );
  expect(packages).toEqual([]);
  const system = imports.filter(
    ({ file, imported }) =>
      file.startsWith('src/network/encryption/') && /^node:(fs|net|dgram)/.test(imported),
  );
  expect(system).toEqual([]);
});

/** The names that occur more than once. */
function repeated(names: readonly string[]): string[] {
  return names.filter((name, i) => names.indexOf(name) !== i);
}

const outsideCore = files.filter((file) => !/^(base\/pure|membership|quorum)\//.test(file));

test('no two types share a name among the exports of the core and of the code outside it', () => {
  const namesIn = (file: string, pattern: RegExp): string[] =>
    readFileSync(join(root, 'src', file), 'utf8').match(pattern) ?? [];
  const own = outsideCore.flatMap((file) =>
    namesIn(file, /(?<=^export (?:interface|type|class) )\w+/gm),
  );
  const coreExports = new Set(namesIn('quorum/index.ts', /\b[A-Z]\w+(?=,| \})/g));
  expect(repeated([...own, ...coreExports])).toEqual([]);
});
