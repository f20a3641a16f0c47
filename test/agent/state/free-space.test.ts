// How the agent reads the free space of its disk.

import { expect, onTestFinished, test, vi } from 'vitest';
import { SYSTEM_FILE_CALLS } from '../../../src/agent/state/store.ts';

// What a full ext4 of 512 MB reports, after root has filled it.
vi.mock('node:fs/promises', async (importOriginal) => ({
  ...(await importOriginal<object>()),
  statfs: async () => ({ bsize: 4096, blocks: 124_792, bfree: 2621, bavail: 0 }),
}));

test('a full ext4 has no free space for root either', async () => {
  const getuid = vi.spyOn(process as Required<typeof process>, 'getuid').mockReturnValue(0);
  onTestFinished(() => getuid.mockRestore());
  expect(await SYSTEM_FILE_CALLS.freeBytes('/var/lib/quorate')).toBe(0);
});
