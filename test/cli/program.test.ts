// How the program of a command line is found, and the errors.

import { chmodSync, mkdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test, vi } from 'vitest';
import { findProgram } from '../../src/cli/run/find-program.ts';
import { scratchDirectory } from '../support/temporary.ts';

vi.mock('node:fs', async (importOriginal) => {
  const real = await importOriginal<typeof import('node:fs')>();
  return { ...real, statSync: vi.fn(real.statSync) };
});

/** `bin` contains the program `tool`; `file` is neither a program nor a directory. */
function places(): { readonly bin: string; readonly tool: string; readonly file: string } {
  const root = scratchDirectory();
  const bin = join(root, 'bin');
  mkdirSync(bin);
  const tool = join(bin, 'tool');
  writeFileSync(tool, '#!/bin/sh\n');
  chmodSync(tool, 0o755);
  const file = join(root, 'file');
  writeFileSync(file, '');
  return { bin, tool, file };
}

/** Root can read every directory, so this error is simulated. */
function closed(path: string): void {
  vi.mocked(statSync).mockImplementationOnce(() => {
    throw Object.assign(new Error(`EACCES: permission denied, stat '${path}'`), { code: 'EACCES' });
  });
}

describe('a program', () => {
  test('is found if other entries of PATH are files or missing', () => {
    const { bin, tool, file } = places();
    expect(findProgram('tool', `${file}:/nowhere:${bin}`)).toEqual({ kind: 'found', path: tool });
  });

  test('is found if another directory of PATH is not readable', () => {
    const { bin, tool } = places();
    closed('/closed/tool');
    expect(findProgram('tool', `/closed:${bin}`)).toEqual({ kind: 'found', path: tool });
  });

  test('that does not exist is not found', () => {
    const { bin, file } = places();
    const reason = "there is no directory in PATH with a program 'other'";
    expect(findProgram('other', `${file}:${bin}`)).toMatchObject({ kind: 'not-found', reason });
    closed('/closed/other');
    expect(findProgram('other', `/closed:${bin}`)).toMatchObject({ kind: 'not-found', reason });
  });

  test('with an invalid path is not found, and without permission not executable', () => {
    const { file } = places();
    expect(findProgram(`${file}/x`, '')).toMatchObject({ kind: 'not-found', reason: `there is no file ${file}/x` });
    closed('/closed/x');
    expect(findProgram('/closed/x', '')).toMatchObject({ kind: 'not-executable', reason: '/closed/x is not executable' });
  });
});
