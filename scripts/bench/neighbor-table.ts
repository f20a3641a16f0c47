// When the kernel's neighbor (ARP) table is full, packets to new addresses are dropped, and healthy
// hosts look dead. All network namespaces share that table and its limits, so we only report them.

import { command } from '../../test/support/netlab/index.ts';
import { say } from './say.ts';

/** Says whether the table got in the way of `job`, which needs up to `entryCount` entries. */
export async function withNeighborReport(
  entryCount: number,
  job: () => Promise<void>,
): Promise<void> {
  const before = await readTable();
  process.stdout.write(
    `neighbor table: gc_thresh2 is ${before.thresh2} and gc_thresh3 is ${before.thresh3} ` +
      `(by default 512 and 1024); this run needs up to ${entryCount} entries\n`,
  );
  if (before.thresh2 < entryCount) {
    const setting = 'net.ipv4.neigh.default.gc_thresh';
    process.stdout.write(
      `that may distort the figures. To make room: sysctl -w ${setting}2=${entryCount} ` +
        `${setting}3=${Math.max(before.thresh3, 2 * entryCount)}\n`,
    );
  }
  try {
    await job();
  } finally {
    say('neighbor table: overflows', (await readTable()).table_fulls - before.table_fulls, '');
  }
}

async function readTable(): Promise<Record<'thresh2' | 'thresh3' | 'table_fulls', number>> {
  return JSON.parse(await command(['ip', '-j', '-s', 'ntable', 'show', 'name', 'arp_cache']))[0];
}
