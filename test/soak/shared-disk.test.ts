// Follows "Shared disks" in partitions.md, with a service that writes and syncs files. Whatever
// happens to its host, every file that it has synced must be on the disk afterward.
//
// The disk is a file, which each machine reaches through its own loop device and its own bindfs
// process. So each has its own cache, like hosts that share a LUN. Stopping that process makes the
// disk hang. In a power failure it dies too, so whatever the machine hasn't flushed is lost.
//
// These machines are containers, and can't reset themselves. So we have quorate write to a file
// instead of /proc/sysrq-trigger, and then cut the power. or-reboot.test.ts has a real reset.

import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { describeMachines, type Machine, sharedMachines } from '../support/machines/index.ts';
import { writeFile } from '../support/machines/pages.ts';
import { exampleOf } from '../support/markdown.ts';
import { temporaryDir } from '../support/temporary.ts';

/** Prints each file's name once it is on the disk, and always has something left to flush. */
const DB = `#!/bin/bash
while name=$HOSTNAME-$EPOCHREALTIME && echo $name >$name && sync $name .; do
  echo $name
  echo $name >>unsynced
  sleep 0.05
done
`;
/** Its sandbox and its short timeout would both get in the way of a bare `MountImages=`. */
const UNIT = `[Service]
User=daemon
PrivateDevices=yes
ProtectSystem=strict
TimeoutStartSec=30
WorkingDirectory=/srv/db
ExecStart=db
ExecStop=touch stopped
StandardOutput=append:/mnt/share/synced
`;

/** Prints the loop device. systemd opens it by that name, so /dev/sdb1 can only be a link. */
const ATTACH_DISK = `set -e
mknod /dev/fuse c 10 229
mknod /dev/loop-control c 10 237
mkdir /run/lun
systemd-run --unit=lun --service-type=forking bindfs -o direct_io /mnt/share /run/lun
loop=$(losetup --find)
mknod $loop b 7 \${loop#/dev/loop}
losetup $loop /run/lun/disk
ln -s $loop /dev/sdb1
echo $loop`;

const ALLOW_RESET = `set -e
touch /var/reset
ln -s 'pid:[4026531836]' /etc/pid-namespace
sed --in-place 's|/proc/sysrq-trigger|/var/reset|; s|/proc/self/ns/pid|/etc/pid-namespace|' \\
  /usr/lib/quorate/{lease,quorate.cjs}`;

const PATIENCE = { timeout: 120_000, interval: 200 };
/** ext4 never waits for less than this, if it waits at all. */
const MMP_WAIT_MS_MIN = 22_000;

const onThisHost = (program: string, ...args: string[]): string =>
  execFileSync(program, args, { encoding: 'utf8', stdio: 'pipe' }).trim();

describeMachines("a shared disk, with the manual's recipe,", () => {
  const loops: string[] = [];
  afterAll(() => {
    for (const loop of loops) onThisHost('losetup', '--detach', loop);
  });
  const machines = sharedMachines(3, { packages: ['bindfs', 'e2fsprogs'] });
  const [m1, m2, m3] = machines.all as [Machine, Machine, Machine];
  const disk = (): string => join(machines.share, 'disk');
  const syncedFiles = (): string[] =>
    readFileSync(join(machines.share, 'synced'), 'utf8').match(/^m\d-[\d.]+$/gm) ?? [];

  async function attachDisk(host: Machine): Promise<void> {
    loops.push((await host.run(ATTACH_DISK)).trim());
  }

  /** Waits until one of these hosts has synced some more files, and returns it. */
  function nextWriter(hosts: readonly Machine[]): Promise<Machine> {
    const countOf = ({ name }: Machine): number =>
      syncedFiles().filter((file) => file.startsWith(name)).length;
    const before = hosts.map(countOf);
    return vi.waitUntil(() => hosts.find((host, i) => countOf(host) > before[i]! + 20), PATIENCE);
  }

  async function moveTo(host: Machine): Promise<void> {
    await host.waitFor(`quorate move db ${host.name}`);
    await nextWriter([host]);
  }

  /** How long the unit's latest start took on this host. */
  async function startDurationMs(host: Machine): Promise<number> {
    const timeMs = async (event: string): Promise<number> =>
      Number(await host.run(`systemctl show -P ${event}TimestampMonotonic db`)) / 1000;
    return (await timeMs('ActiveEnter')) - (await timeMs('InactiveExit'));
  }

  /** Cuts the holder's power, and boots it again once another host has taken over. */
  async function crash(host: Machine): Promise<void> {
    await host.powerOff();
    const others = machines.all.filter((other) => other !== host);
    const next = await nextWriter(others);
    expect(await startDurationMs(next)).toBeGreaterThan(MMP_WAIT_MS_MIN);
    for (const other of others) {
      const log = await other.run('journalctl --unit=quorate-services');
      expect(log, 'no check or timeout interrupts the wait').not.toContain('failed here');
    }
    await host.boot();
    await attachDisk(host);
  }

  /** Stops the service for a look at the disk itself, rather than at some host's cache. */
  async function expectNoLoss(): Promise<void> {
    await m1.waitFor('quorate stop db');
    const copy = temporaryDir();
    onThisHost('debugfs', '-R', `rdump / ${copy}`, disk());
    const found = new Set(readdirSync(copy));
    const isIntact = (file: string): boolean =>
      found.has(file) && readFileSync(join(copy, file), 'utf8') === `${file}\n`;
    expect(syncedFiles().filter((file) => !isIntact(file))).toEqual([]);
    expect(found.has('stopped'), 'ExecStop= sees the disk').toBe(true);
    onThisHost('e2fsck', '-fn', disk());
    await m1.run('quorate start db');
  }

  async function expectNoReset(): Promise<void> {
    for (const host of machines.all) expect(await host.run('cat /var/reset')).toBe('');
  }

  beforeAll(async () => {
    await m1.run(`set -e
      touch /mnt/share/synced
      mkfs.ext4 -q -E root_owner=$(id -u daemon):0 /mnt/share/disk 256M`);
    for (const host of machines.all) {
      await host.run(ALLOW_RESET);
      await attachDisk(host);
      await writeFile(host, '/usr/local/bin/db', DB, '755');
      await writeFile(host, '/etc/systemd/system/db.service', UNIT);
    }
    await machines.createCluster();

    await m1.run(exampleOf('partitions', 'tune2fs'));
    const dropIn = exampleOf('partitions', 'MountImages=');
    const service = `${exampleOf('partitions', 'or-reboot =')}check = "pgrep --exact db"\n`;
    for (const host of machines.all) {
      await writeFile(host, '/etc/systemd/system/db.service.d/override.conf', dropIn);
      await host.run('systemctl daemon-reload');
      await writeFile(host, '/etc/quorate/services/db.toml', service);
    }
  });

  test('loses no file in planned moves, and needs no wait or reset', async () => {
    for (const host of [m1, m2, m3, m1, m3, m2, m1]) {
      await moveTo(host);
      expect(await startDurationMs(host)).toBeLessThan(MMP_WAIT_MS_MIN);
    }
    await expectNoReset();
    await expectNoLoss();
  });

  test('loses no file when hosts are cut off, and needs no wait or reset', async () => {
    for (const host of machines.all) {
      await moveTo(host);
      const reconnect = await host.isolate();
      const next = await nextWriter(machines.all.filter((other) => other !== host));
      expect(await startDurationMs(next)).toBeLessThan(MMP_WAIT_MS_MIN);
      await reconnect();
      await host.waitFor('quorate wait quorate && quorate wait can-lose=1');
    }
    await expectNoReset();
    await expectNoLoss();
  });

  test('cannot be mounted by hand on a second host', async () => {
    await moveTo(m2);
    await expect(m3.run('mount /dev/sdb1 /mnt')).rejects.toThrow('mount: /mnt');
    await nextWriter([m2]);
    await expectNoLoss();
  });

  test('loses no file in a power failure', async () => {
    await moveTo(m2);
    await crash(m2);
    await expectNoLoss();
  });

  test('loses no file when a host is reset because its service cannot be stopped', async () => {
    await moveTo(m3);
    await m3.run('systemctl kill --signal=STOP lun');
    const reconnect = await m3.isolate();
    await m3.waitFor('grep b /var/reset');

    await crash(m3);
    await reconnect();
    await expectNoLoss();
  });
});
