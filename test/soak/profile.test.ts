// Follows the manual's steps for changing the profile, in both directions.

import { expect, test } from 'vitest';
import { describeMachines, type Machine, newMachines } from '../support/machines/index.ts';
import { writeFile } from '../support/machines/pages.ts';
import { ServiceRuns } from '../support/machines/service-runs.ts';
import { exampleOf } from '../support/markdown.ts';

const SERVICE = `run = "echo $QUORATE_TOKEN >/mnt/share/token; exec /mnt/share/record web"
grace = "1s"
`;

describeMachines('the profile', () => {
  test('gets longer under a running service, and shorter by replacing the cluster', async () => {
    const machines = await newMachines(3);
    const { all } = machines;
    const [first] = all as [Machine];
    const runs = new ServiceRuns(machines);
    const token = async (): Promise<number> => Number(await first.run('cat /mnt/share/token'));
    await first.run(`echo 'profile = "lan"' >>/etc/quorate/quorate.toml`);
    await up(all, 'quorate up');
    for (const host of all) await writeFile(host, '/etc/quorate/services/web.toml', SERVICE);
    await runs.waitForStart('web');
    const oldToken = await token();

    await first.run(`echo y | ${exampleOf('voters', 'quorate profile wan')}`);
    for (const host of all) await host.waitFor('quorate profile | grep "is wan"');
    await first.waitFor('quorate status | grep "All is well"');
    expect(await token()).toBe(oldToken);

    for (const step of ['systemctl disable --now', 'profile = "lan"']) {
      for (const host of all) await host.run(`set -e\n${exampleOf('voters', step)}`);
    }
    const stoppedAtMs = Date.now();
    await up(all, exampleOf('voters', 'quorate up'));

    await runs.waitForStart('web', stoppedAtMs);
    expect(await profilesOf(all)).toEqual(['lan', 'lan', 'lan']);
    expect(await token()).toBeGreaterThan(oldToken);
    expect(runs.overlaps()).toEqual([]);
    await first.waitFor('quorate status | grep "All is well"');
  });
});

/** Runs the command on the first host, and whatever that prints on the others. */
async function up([first, ...others]: readonly Machine[], command: string): Promise<void> {
  const joinCommand = await first!.run(command);
  for (const host of others) await host.run(joinCommand);
  await first!.run('quorate wait can-lose=1');
}

function profilesOf(hosts: readonly Machine[]): Promise<string[]> {
  return Promise.all(
    hosts.map(async (host) => JSON.parse(await host.run('quorate status --json')).profile),
  );
}
