// Builds the simulator's web page: a single HTML file that contains the real protocol code. To let
// the reader switch rules off, it also carries a small patch for each (patch.ts).

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Plugin } from 'esbuild';
import { CIPHER_OVERHEAD_BYTES } from '../../src/network/encryption/index.ts';
import { applyEdits, REPO_ROOT, readEditableSources } from '../../test/simulator/apply-edits.ts';
import { MUTANTS, type Mutant } from '../../test/simulator/mutants.ts';
import { range } from '../../test/simulator/scenes/simulation.ts';
import type { Game } from './game.ts';
import type { GameModule } from './history.ts';
import { difference, type Patch, patched } from './patch.ts';
import { QUESTIONS, RULES, type Rule } from './stories.ts';

export interface Simulation {
  /** A function body that returns the module game.ts. */
  readonly code: string;
  /** The patches that remove each rule, keyed by the name of its story. */
  readonly patches: Readonly<Record<string, readonly Patch[]>>;
  readonly rules: readonly Rule[];
}

/** How far we may postpone a story's faults in search of a double run. */
const LATER_MS_MAX = 3000;
const LATER_STEP_MS = 100;

const folder = join(REPO_ROOT, 'scripts', 'simulator-page');

export async function buildSimulation(): Promise<Simulation> {
  const sources = readEditableSources();
  // Several mutants begin with the same edits, so cache the bundles.
  const texts = new Map<string, Promise<string>>();
  const textWith = (edits: Mutant['edits']): Promise<string> => {
    const key = JSON.stringify(edits);
    if (!texts.has(key)) texts.set(key, bundle(applyEdits({ ...MUTANTS[0]!, edits }, sources)));
    return texts.get(key)!;
  };
  const patchesOf = async ({ name, mutants }: Rule): Promise<[string, Patch[]]> => {
    const edits = mutants.flatMap(
      (wanted) => MUTANTS.find((mutant) => mutant.name === wanted)!.edits,
    );
    const steps = await Promise.all(
      range(0, edits.length + 1).map((count) => textWith(edits.slice(0, count))),
    );
    // Diff one edit at a time, because `difference` can only describe a single change.
    return [name, edits.map((_, i) => difference(steps[i]!, steps[i + 1]!))];
  };
  const code = await textWith([]);
  const patches: Record<string, readonly Patch[]> = Object.fromEntries(
    await Promise.all(RULES.map(patchesOf)),
  );
  return { code, patches, rules: RULES.map((rule) => findTiming(rule, code, patches[rule.name]!)) };
}

/**
 * Whether removing a rule makes the service run twice depends on the phase of the timers. So we
 * postpone the story's faults, step by step, until it does.
 */
function findTiming(rule: Rule, code: string, patches: readonly Patch[]): Rule {
  for (let laterMs = 0; laterMs <= LATER_MS_MAX; laterMs += LATER_STEP_MS) {
    const moved = { ...rule, acts: rule.acts.map((act) => ({ ...act, atMs: act.atMs + laterMs })) };
    const withRule = play(moved, code, []);
    const isSafe =
      !withRule.includes('at the same time') && withRule.includes(rule.safeWhen ?? 'starts web');
    if (isSafe && play(moved, code, patches).includes('web runs on n1 and')) return moved;
  }
  throw new Error(
    `"${rule.title}": no service runs twice without this rule, whenever the failure begins`,
  );
}

/** Plays a rule's story with these patches applied, and returns the narration. */
function play({ hosts, acts }: Rule, code: string, patches: readonly Patch[]): string {
  const module: GameModule = new Function(patched(code, patches))() as {
    readonly Game: typeof Game;
  };
  const game = new module.Game(hosts, acts, true);
  game.run(15_000);
  return game.lines.map(({ text }) => text).join('\n');
}

async function bundle(sources: ReadonlyMap<string, string>): Promise<string> {
  // Imported lazily, because most uses of the simulator don't need a bundler.
  const { build } = await import('esbuild');
  const { outputFiles } = await build({
    entryPoints: [join(folder, 'game.ts')],
    bundle: true,
    write: false,
    platform: 'browser',
    format: 'iife',
    globalName: 'game',
    minifyWhitespace: true,
    minifySyntax: true,
    logLevel: 'error',
    plugins: [inBrowser(sources)],
  });
  return `${outputFiles[0]!.text}return game`;
}

/**
 * Reads the protocol from `sources`, and substitutes stand-ins for whatever needs Node. Nothing is
 * encrypted, and Buffer only has to convert ids to and from hex.
 */
function inBrowser(sources: ReadonlyMap<string, string>): Plugin {
  const standIns: Readonly<Record<string, string>> = {
    '../encryption/index.ts': `export const CIPHER_OVERHEAD_BYTES = ${CIPHER_OVERHEAD_BYTES};`,
    'node:buffer': BUFFER,
    // Only used for exit codes, and to find out whether a client's process has ended.
    'node:os': 'export const constants = {};',
    'node:fs': 'export const [readFileSync, readlinkSync] = [];',
  };
  return {
    name: 'in-browser',
    setup({ onResolve, onLoad }) {
      onResolve({ filter: /encryption\/index\.ts$|^node:(buffer|os|fs)$/ }, ({ path }) => ({
        path,
        namespace: 'stand-in',
      }));
      onLoad({ filter: /.*/, namespace: 'stand-in' }, ({ path }) => ({
        contents: standIns[path]!,
      }));
      const needsBuffer = "import { Buffer } from 'node:buffer';";
      onLoad({ filter: /network\/wire\/.*\.ts$/ }, ({ path }) => ({
        contents: needsBuffer + readFileSync(path, 'utf8'),
        loader: 'ts',
      }));
      onLoad({ filter: /src\/(base\/pure|membership|quorum)\/.*\.ts$/ }, ({ path }) => ({
        contents: sources.get(path)!,
        loader: 'ts',
      }));
    },
  };
}

const BUFFER = `
const hex = (bytes) => Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
export const Buffer = {
  from: (given, at, length) =>
    typeof given === 'string'
      ? Uint8Array.from(given.match(/../g), (digits) => Number.parseInt(digits, 16))
      : { toString: () => hex(new Uint8Array(given, at, length)) },
  allocUnsafeSlow: (length) => new Uint8Array(length),
};`;

export async function buildPage({ code, patches, rules: played }: Simulation): Promise<string> {
  const { build, transform } = await import('esbuild');
  const read = (path: string): string => readFileSync(join(REPO_ROOT, path), 'utf8');
  const own = (file: string): string => read(`scripts/simulator-page/${file}`);
  const { outputFiles } = await build({
    entryPoints: [join(folder, 'page.ts')],
    define: {
      PATCHES: JSON.stringify(patches),
      QUESTIONS: JSON.stringify(QUESTIONS),
      RULES: JSON.stringify(played),
    },
    bundle: true,
    write: false,
    minify: true,
  });
  const { code: css } = await transform(read('src/monitor/page/page.css') + own('page.css'), {
    loader: 'css',
    minify: true,
  });
  // The replacements are functions, because `$` has a special meaning in a replacement string.
  return own('page.html')
    .replace('<style>', (tag) => tag + css)
    .replace(/(?<=<script id="sim".*?>)/, () => escapeScript(code))
    .replace('<script></script>', () => `<script>${escapeScript(outputFiles[0]!.text)}</script>`);
}

/** An inline script must not contain its own end tag. */
function escapeScript(script: string): string {
  return script.replaceAll('</script', '<\\/script');
}
