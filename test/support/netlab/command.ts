// Runs tools such as `ip` and `nft` without a shell.

import { spawn, spawnSync } from 'node:child_process';

export type Argv = readonly [program: string, ...args: string[]];

/**
 * Runs a command with this input, and returns its stdout. If the exit code isn't 0, rejects with an
 * error that shows the command line and its stderr.
 */
export function command([program, ...args]: Argv, stdin = ''): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = spawn(program, args, { stdio: ['pipe', 'pipe', 'pipe'] });
    let stdout = '';
    let stderr = '';
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      stdout += text;
    });
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      stderr += text;
    });
    child.once('error', reject);
    child.once('close', (code) => {
      if (code === 0) return resolve(stdout);

      const input = stdin === '' ? '' : `\nit was given:\n${stdin}`;
      reject(
        new Error(`${program} ${args.join(' ')} ended with ${code}: ${stderr.trim()}${input}`),
      );
    });
    // A tool that fails right away closes its input, so our write fails with EPIPE. We ignore that
    // error, because the tool's exit code and stderr explain more.
    child.stdin.on('error', () => {});
    child.stdin.end(stdin);
  });
}

/**
 * Runs a command synchronously, as exit handlers must. It doesn't throw if the command fails:
 * `isSuccess` is then false, and `problem` says why.
 */
export function commandSync(
  [program, ...args]: Argv,
  stdin = '',
): { readonly isSuccess: boolean; readonly stdout: string; readonly problem: string } {
  const { status, error, stdout, stderr } = spawnSync(program, args, {
    input: stdin,
    encoding: 'utf8',
  });
  const problem = error === undefined ? `it ended with ${status}: ${stderr.trim()}` : error.message;
  return { isSuccess: status === 0, stdout: stdout ?? '', problem };
}
