// Follows "Three hosts" in start.md on hosts that have the package, and then adds a fleet to them
// as in "Two clusters" in fleets.md. Each test continues where the previous one ended.
//
// @module-tag slow

import { expect, test } from 'vitest';
import type { MembersJson } from '../../src/api-types.ts';
import { describeMachines, type Machine, sharedMachines } from '../support/machines/index.ts';
import { exampleOf } from '../support/markdown.ts';

const COPY = { areCopies: true };

/** Runs a `quorate members` command as an ordinary user, until exactly these hosts are alive. */
async function untilListed(host: Machine, command: string, names: string[]): Promise<void> {
  const aliveNames = async (): Promise<string[]> => {
    const output = await host.run(`runuser -u nobody -- ${command.replace(/ #.*/, '')} --json`);
    const { members } = JSON.parse(output) as MembersJson;
    return members.filter(({ state }) => state === 'alive').map(({ name }) => name);
  };
  await expect.poll(aliveNames, { timeout: 60_000 }).toEqual(names);
}

describeMachines(
  'the recipes for real hosts',
  () => {
    const machines = sharedMachines(4, COPY);
    const [m1, m2, m3, web] = machines.all as [Machine, Machine, Machine, Machine];
    const fixedHosts = [m1, m2, m3];

    test("after the manual's commands, any user can list the three hosts", async () => {
      const [up] = exampleOf('start', 'quorate up').split('\n');
      const joinCommand = await m1.run(up!);
      for (const host of [m2, m3]) await host.run(joinCommand);
      for (const host of fixedHosts) await untilListed(host, 'quorate members', ['m1', 'm2', 'm3']);
    });

    test('a second agent lists the fleet, which stays out of the small cluster', async () => {
      const settings = exampleOf('fleets', 'cluster = "fleet"').replaceAll('10.0.0.', '10.77.0.');
      await m1.run(`cd /mnt/share && quorate key new fleet.key && echo '${settings}' >fleet.toml`);
      const follow = (host: Machine, part: string): Promise<string> =>
        host.run(`set -e; cd; cp /mnt/share/fleet.* .\n${exampleOf('fleets', part)}`);
      await follow(web, 'fleet.key /etc/quorate/key');
      for (const host of fixedHosts) await follow(host, 'useradd');

      const [small, fleet] = exampleOf('fleets', 'quorate members --socket').split('\n');
      await untilListed(web, 'quorate members', ['m1', 'm2', 'm3', 'm4']);
      await untilListed(m1, fleet!, ['m1', 'm2', 'm3', 'm4']);
      await untilListed(m1, small!, ['m1', 'm2', 'm3']);
    });

    test("the second agent's user can neither read the other key nor control its agent", async () => {
      const asFleet = (command: string): Promise<string> =>
        m1.run(`! runuser -u quorate-fleet -- ${command} 2>&1`);
      expect(await asFleet('cat /etc/quorate/key')).toContain('Permission denied');
      expect(await asFleet('cat /var/lib/quorate/key')).toContain('Permission denied');
      expect(await asFleet('quorate drain m2')).toContain('not allowed');
      expect(await m1.run('systemctl show -P ProtectSystem quorate-fleet')).toBe('strict\n');
    });

    test("the small cluster rejects a host that has the fleet's key", async () => {
      await web.run(`echo 'join = ["${m1.address}"]' >/etc/quorate/quorate.toml
        systemctl restart quorate`);
      await web.waitFor('quorate status --json | grep keys-differ');
      await untilListed(m1, 'quorate members', ['m1', 'm2', 'm3']);
    });
  },
  COPY,
);
