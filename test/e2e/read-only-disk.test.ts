// The disk of a running agent becomes read-only, as the kernel does after disk errors. The test uses a small disk in its own mount
// namespace, with a second mount that is read-only, because a disk with open files cannot be remounted.

import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { executable } from '../support/agents.ts';
import { newLab } from '../support/lab.ts';
import { command } from '../support/netlab/index.ts';

const hasNamespaces = spawnSync('unshare', ['-rm', 'true']).status === 0;

const SCRIPT = `
disk=$1 socket=$2 node=$3 quorate=$4; shift 4
mkdir "$disk" && mount -t tmpfs disk "$disk" || exit
TMPDIR=$disk "$node" "$quorate" agent --socket "$socket" "$@" 2>&1 >/dev/null &
"$node" "$quorate" wait quorate --socket "$socket" --timeout 20s
mount --bind "$disk" "$disk"
# It is busy while the agent writes a file.
for try in $(seq 100); do mount -o remount,bind,ro "$disk" && break; sleep 0.1; done
kill -TERM $!
wait $!
echo "ended with $?"`;

test.runIf(hasNamespaces)('an agent exits with the reason and a hint', async () => {
  const lab = newLab();
  const disk = lab.path('disk');
  const state = ['--bind', `${lab.address()}:0`, '--state-dir', `${disk}/state`];
  const args = [disk, lab.path('a.sock'), process.execPath, executable, '--dev', ...state];
  const said = await command(['unshare', '-rm', 'sh', '-c', SCRIPT, 'sh', ...args]);
  expect(said).toMatch(
    /^quorate: the state could not be written: writing the state file .*\(EROFS\)\n {2}→ free some space or repair the disk, .*\n/m,
  );
  expect(said).toMatch(/ended with 1\n$/);
  expect(said).not.toContain('Node.js');
});
