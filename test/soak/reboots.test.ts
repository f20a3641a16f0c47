// `quorate help recipes`: unattended-upgrades installs an update on three machines, and they reboot
// one at a time.

import { expect, test, vi } from 'vitest';
import { describeMachines, type Machine, newMachines } from '../support/machines/index.ts';
import { installExample, writeFile } from '../support/machines/pages.ts';
import { exampleOf } from '../support/markdown.ts';

/**
 * Installs version 1 of a package and offers version 2, which requests a reboot the way a kernel
 * does.
 */
const OFFER_UPDATE = `set -e
mkdir -p /srv/updates/kernel/DEBIAN; cd /srv/updates
build() {
  printf 'Package: kernel\\nVersion: %s\\nArchitecture: all\\nMaintainer: test\\nDescription: test\\n' $1 >kernel/DEBIAN/control
  dpkg-deb --build kernel kernel.deb
}
build 1; dpkg --install kernel.deb
printf '#!/bin/sh\\n/etc/kernel/postinst.d/unattended-upgrades\\n' | install /dev/stdin kernel/DEBIAN/postinst
build 2
{ dpkg-deb --field kernel.deb; echo "Filename: ./kernel.deb"; echo "Size: $(stat --format=%s kernel.deb)"; echo "SHA256: $(sha256sum <kernel.deb | cut -c-64)"; } >Packages
printf 'Origin: updates\\nSHA256:\\n %s %s Packages\\n' $(sha256sum <Packages | cut -c-64) $(stat --format=%s Packages) >Release
echo 'deb [trusted=yes] file:/srv/updates ./' >/etc/apt/sources.list
echo 'Unattended-Upgrade::Origins-Pattern { "origin=updates"; };' >/etc/apt/apt.conf.d/60updates
apt-get update`;

const LONG_WAIT = { timeout: 180_000, interval: 500 };

describeMachines('hosts with unattended-upgrades', () => {
  test('reboot one at a time, and stay as they are while an updated host does not return', async () => {
    const machines = await newMachines(3, { packages: ['unattended-upgrades'] });
    const { all } = machines;
    const update = async (host: Machine): Promise<void> => {
      await installExample(host, 'recipes', '/usr/local/sbin/reboot-in-turn');
      await installExample(host, 'recipes', '/etc/systemd/system/reboot-in-turn.service');
      await writeFile(
        host,
        '/etc/systemd/system/reboot-in-turn.service.d/often.conf',
        '[Service]\nRestartSec=3s\n',
      );
      await host.run(OFFER_UPDATE);
      await host.run('unattended-upgrade && test -e /run/reboot-required');
    };

    await Promise.all(all.map(update));
    await machines.createCluster();
    await Promise.all(
      all.map((host) => host.run(exampleOf('recipes', 'systemctl enable --now reboot-in-turn'))),
    );

    // A rebooting machine stays off until the test boots it.
    const isOn = async (host: Machine): Promise<boolean> =>
      (await host.run('echo on').catch(() => null)) !== null;
    const hostsThatAreOff = async (): Promise<Machine[]> => {
      const areOn = await Promise.all(all.map(isOn));
      return all.filter((_, i) => !areOn[i]);
    };
    const attemptsOf = async (host: Machine): Promise<number> =>
      Number(await host.run('systemctl show --value --property=NRestarts reboot-in-turn'));
    const rebooted: Machine[] = [];
    while (rebooted.length < all.length) {
      // Don't ask twice: a shutdown may kill one of our commands, and let the next one through.
      const host = await vi.waitUntil(async () => (await hostsThatAreOff())[0], LONG_WAIT);
      for (const other of all.filter((machine) => machine !== host)) {
        const before = await attemptsOf(other);
        await vi.waitUntil(async () => (await attemptsOf(other)) >= before + 2, LONG_WAIT);
        expect(await other.run('quorate status reboot')).toContain(` on ${host.name}\n`);
      }
      expect((await hostsThatAreOff()).map(({ name }) => name)).toEqual([host.name]);
      rebooted.push(host);
      await host.kill();
      await host.boot();
    }

    expect(new Set(rebooted).size).toBe(all.length);
    await all[0]!.waitFor(
      `quorate wait can-lose=1 && ! quorate status reboot | grep 'was stopped'`,
    );
  });
});
