// Starts, watches and signals child processes for tests.
//
// The programs in test/support/children each run a part of quorate in a separate process. A test
// bundles one with `bundleChild`, and then starts it as often as it likes with `startChild`.

import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import { chmodSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import { onTestFinished } from 'vitest';
import { embeddedScripts } from '../../../scripts/setup.mjs';
import { root } from '../root.ts';

/**
 * Bundles test/support/children/NAME.ts into `dir`, and returns the bundle's path. Makes `dir`
 * world-readable, so that another user can run the bundle.
 */
export async function bundleChild(name: string, dir: string): Promise<string> {
  const outfile = join(dir, `${name}.mjs`);
  await build({
    entryPoints: [join(root, 'test/support/children', `${name}.ts`)],
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
    // Bundled CommonJS dependencies call `require`, which an ES module doesn't have.
    banner: {
      js: "import { createRequire as requireFrom } from 'node:module'; const require = requireFrom(import.meta.url);",
    },
    logLevel: 'silent',
    // The source expects these constants, which scripts/build.mjs defines for the real build.
    define: {
      PACKAGE_VERSION: '"0.0.0"',
      MANUAL_PAGES: '{}',
      ...embeddedScripts(),
    },
  });
  chmodSync(dir, 0o755);
  return outfile;
}

/** Runs the JavaScript file `file` with Node, and kills it when the test ends. */
export function startChild(
  file: string,
  args: readonly string[],
  options: SpawnOptions,
): ChildProcess {
  return startProgram(process.execPath, [file, ...args], options);
}

/** Starts a program, and kills it when the test ends. */
export function startProgram(
  program: string,
  args: readonly string[],
  options: SpawnOptions = {},
): ChildProcess {
  const child = spawn(program, args, options);
  onTestFinished(() => {
    if (child.exitCode === null && child.signalCode === null) child.kill('SIGKILL');
  });
  return child;
}

/** Starts capturing stdout and stderr. Returns a function that gives the output so far. */
export function captureOutput(child: ChildProcess): () => string {
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream?.on('data', (bytes) => (output += bytes));
  }
  return () => output;
}

/** Waits for the process to exit, and returns its exit code or the signal that killed it. */
export function waitForExit(child: ChildProcess): Promise<number | string> {
  return new Promise((resolve) => {
    if (child.exitCode !== null || child.signalCode !== null) {
      resolve(child.exitCode ?? child.signalCode ?? '');
    } else child.once('exit', (code, signal) => resolve(code ?? signal ?? ''));
  });
}

/** Sends a signal to the process `pid` and all its descendants, as a service manager does. */
export function signalTree(pid: number, signal: NodeJS.Signals): void {
  for (const target of [pid, ...descendantsOf(pid)]) {
    try {
      process.kill(target, signal);
    } catch {
      // The process has already ended.
    }
  }
}

function descendantsOf(pid: number): number[] {
  try {
    const children = readdirSync(`/proc/${pid}/task`)
      .flatMap((thread) =>
        readFileSync(`/proc/${pid}/task/${thread}/children`, 'latin1').split(' '),
      )
      .filter(Boolean)
      .map(Number);
    return children.flatMap((child) => [child, ...descendantsOf(child)]);
  } catch {
    return [];
  }
}
