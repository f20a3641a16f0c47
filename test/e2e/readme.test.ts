// Sections 1 and 2 of the README, pasted into one shell.
//
// @module-tag slow

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { freePort } from '../support/agents.ts';
import { root } from '../support/source-copy.ts';
import { temporaryDir } from '../support/temporary.ts';

/** The shell blocks, and the two commands that are part of a sentence. */
function pastedCommands(): string {
  const [sections] = /^## 1\..*(?=^## 3\.)/ms.exec(readFileSync(join(root, 'README.md'), 'utf8'))!;
  const commands = sections.matchAll(/^```sh\n(.*?)^```$|`((?:alias|kill) .*?)`/gms);
  return [...commands].map(([, block, inline]) => block ?? inline).join('\n');
}

test('three agents list each other, one fences itself, and two take turns with a lock', async () => {
  // Only the port and the sockets differ, because other agents may be running on this machine.
  const directory = temporaryDir();
  const script = pastedCommands()
    .replaceAll(':7001', `:${await freePort('127.0.0.1')}`)
    .replaceAll('/tmp/', `${directory}/`);
  const shell = spawn('bash', ['-O', 'expand_aliases', '-c', `${script}\nwait`], {
    cwd: root,
    env: { ...process.env, TMPDIR: directory, QUORATE_SOCKET: join(directory, 'c.sock') },
    stdio: ['ignore', 'pipe', 'ignore'],
    detached: true,
  });
  onTestFinished(() => {
    if (!shell.stdout.closed) process.kill(-shell.pid!, 'SIGKILL');
  });

  const [output] = await Promise.all([text(shell.stdout), once(shell, 'close')]);
  const lines = output.trim().split('\n');
  expect(lines.slice(0, 6).map((line) => line.split('\t', 2).join(' '))).toEqual([
    'a alive',
    'b alive',
    'c alive',
    // The fence has a deadline, but suspicions come later on a busy machine.
    expect.stringMatching(/^a (suspect|alive)$/),
    expect.stringMatching(/^b (suspect|alive)$/),
    'c fenced',
  ]);
  const turns = lines.slice(6).join('\n');
  expect(turns).toMatch(/^(a \d+\nb|b \d+\na) \d+$/);
  const [firstToken, secondToken] = turns.match(/\d+/g)!.map(Number);
  expect(secondToken).toBeGreaterThan(firstToken!);
});
