// Finds a program like a shell, so that exit codes 126 and 127 can be returned before anything is started.

import { accessSync, constants, statSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { shellWord } from '../../base/shell-word.ts';

export type FoundProgram = { readonly kind: 'found'; readonly path: string } | NoProgram;

export interface NoProgram {
  readonly kind: 'not-found' | 'not-executable';
  readonly reason: string;
  readonly hint: string;
}

export function findProgram(name: string, searchPath: string | undefined): FoundProgram {
  if (name === '')
    return notFound(
      'the command is empty',
      'put it after two hyphens: quorate run --leader -- ./worker',
    );
  if (name.includes('/')) {
    const found = judge(name);
    return found.kind === 'closed'
      ? notExecutable(
          found.reason,
          `check the permissions of its directories: namei -l ${shellWord(name)}`,
        )
      : found;
  }
  let last: FoundProgram = notFound(
    `there is no directory in PATH with a program '${name}'`,
    'use a path, such as ./worker; or check: echo $PATH',
  );
  for (const directory of (searchPath ?? '/usr/local/bin:/usr/bin:/bin').split(delimiter)) {
    const found = judge(join(directory === '' ? '.' : directory, name));
    if (found.kind === 'found') return found;
    // Skip directories without permission, like a shell.
    if (found.kind === 'not-executable') last = found;
  }
  return last;
}

/** `closed`: no permission to check the file. */
function judge(path: string): FoundProgram | { readonly kind: 'closed'; readonly reason: string } {
  try {
    if (!statSync(path).isFile()) return notExecutable(`${path} is no file`, 'name a program');
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT' || code === 'ENOTDIR')
      return notFound(`there is no file ${path}`, `check: ls -l ${shellWord(dirname(path))}`);
    return {
      kind: 'closed',
      reason: code === 'EACCES' ? `${path} is not executable` : `cannot check ${path}: ${code}`,
    };
  }
  try {
    accessSync(path, constants.X_OK);
    return { kind: 'found', path };
  } catch {
    return notExecutable(
      `${path} is not executable`,
      `if it is a program: chmod +x ${shellWord(path)}`,
    );
  }
}

function notFound(reason: string, hint: string): NoProgram {
  return { kind: 'not-found', reason, hint };
}

function notExecutable(reason: string, hint: string): NoProgram {
  return { kind: 'not-executable', reason, hint };
}
