// What happens if the guard, which kills work at its deadline, never gets ready.
//
// @module-tag slow

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { DeadlineGuard } from '../../src/run/deadline-guard.ts';
import { fakePrograms } from '../support/fakes/fake-programs.ts';
import { until } from '../support/until.ts';

const HANG = 'while read -r _; do :; done';

function startGuard() {
  const onFailure = vi.fn();
  const guard = new DeadlineGuard({
    killScript: '',
    nodeKillScript: '',
    env: {},
    killsAtPipeEnd: false,
    killInMs: () => Number.POSITIVE_INFINITY,
    onFailure,
  });
  onTestFinished(() => guard.dismiss());
  return { guard, onFailure };
}

// The work used to wait forever, and its lock kept the other hosts from starting it.
test.each([
  ['hangs', HANG],
  ['is always killed', 'sleep 0.2; kill -KILL $$'],
])('Node takes over from a shell that %s', async (_, bash) => {
  fakePrograms({ bash });
  await expect(startGuard().guard.ready).resolves.toBeUndefined();
});

// The work used to go on without a guard, and nobody was told.
test('a replacement that hangs is reported as a failure', async () => {
  const directory = fakePrograms({
    bash: `[ -e "$0.pid" ] || { echo $$ >"$0.pid"; echo ready; }; ${HANG}`,
  });
  const { guard, onFailure } = startGuard();
  await guard.ready;

  process.kill(Number(readFileSync(join(directory, 'bash.pid'), 'utf8')), 'SIGKILL');
  await until(() => onFailure.mock.calls.length > 0, 'the failure is reported', 25_000);
  expect(onFailure).toHaveBeenCalledWith('its guard process did not start within 10 s');
});
