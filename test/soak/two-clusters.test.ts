// Production meets an older staging cluster with the same key, and its operator follows the hint.

import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { StatusJson } from '../../src/api-types.ts';
import { establishCluster } from '../support/agents/establish.ts';
import { describeMachines, type Machine, newMachines } from '../support/machines/index.ts';
import { exampleOf } from '../support/markdown.ts';

const HOOK = `[[hook]]\nevent = "alert"\ncommand = 'echo "$QUORATE_TEXT" >>/var/lib/quorate/inbox'`;

describeMachines('a cluster that has stood down', () => {
  test('pages, and resumes with its state once it has a key of its own', async () => {
    const { staging, prod, create, replace } = await meet();
    const { clusterId } = await statusOf(prod[0]!);
    await expect
      .poll(() => inboxOf(prod), { timeout: 150_000, interval: 5000 })
      .toMatch(/this cluster has stopped its work/);
    await expect
      .poll(() => inboxOf(staging), { timeout: 150_000, interval: 5000 })
      .toMatch(/a newer cluster/);

    expect(wordsOf(exampleOf('voters', 'new.key'))).toEqual(wordsOf(replace));
    await prod[0]!.run(`cd /mnt/share && ${create}`);
    for (const host of prod) await host.run(`cp /mnt/share/new.key . && ${replace}`);

    for (const host of [...prod, ...staging]) {
      await host.waitFor('quorate status | grep "All is well"');
    }
    expect(await statusOf(prod[0]!)).toMatchObject({ clusterId });
    expect(await prod[0]!.run('quorate failover-delay')).toContain('5s');
  });

  test('joins the older one, host by host', async () => {
    const { staging, prod, startOver } = await meet();
    const { clusterId } = await statusOf(staging[0]!);
    expect(wordsOf(exampleOf('voters', '*.json'))).toEqual(wordsOf(startOver));
    for (const host of prod) {
      await host.run(`${startOver} && quorate wait quorate`);
      expect(await statusOf(host)).toMatchObject({ clusterId });
    }
    await staging[0]!.waitFor('quorate status | grep "All is well"');
  });
});

async function meet() {
  const machines = await newMachines(7, { areCopies: true });
  const [staging, prod] = [machines.all.slice(0, 3), machines.all.slice(3, 6)];
  await staging[0]!.run('quorate key new /mnt/share/key');
  const start = (host: Machine, seeds: readonly Machine[], more = '') =>
    host.run(`cp /mnt/share/key /etc/quorate/key
cat >/etc/quorate/quorate.toml <<'END'
join = ${JSON.stringify(seeds.map(({ address }) => address))}
${more}
END
systemctl enable --now quorate`);

  for (const hosts of [staging, prod]) {
    await Promise.all(hosts.map((host) => start(host, hosts, HOOK)));
    await hosts[0]!.run('quorate wait can-lose=1 && systemctl stop quorate');
    await hosts[0]!.run('cp /var/lib/quorate/state.json /mnt/share');
    establishCluster(join(machines.share, 'state.json'));
    await hosts[0]!.run('cp /mnt/share/state.json /var/lib/quorate && systemctl start quorate');
    await hosts[0]!.run('quorate wait can-lose=1');
  }
  await prod[0]!.run('quorate failover-delay 5s');

  // Somebody gives a new host a seed from each.
  const bridge = machines.all[6]!;
  await start(bridge, [staging[0]!, prod[0]!], 'role = "gossip"');
  for (const host of prod) await host.waitFor('quorate status --json | grep "cluster has stopped"');
  await bridge.run('systemctl stop quorate');
  // The commands keep the line breaks that they have on the screen.
  const screen = await prod[0]!.run('quorate status || true');
  const [, startOver = '', , create = '', , replace = ''] = screen.split('`');
  return { staging, prod, startOver, create, replace };
}

function wordsOf(command: string): string[] {
  return command.trim().split(/\s+/);
}

async function statusOf(host: Machine): Promise<StatusJson> {
  return JSON.parse(await host.run('quorate status --json || true'));
}

async function inboxOf(hosts: readonly Machine[]): Promise<string> {
  const inboxes = hosts.map((host) => host.run('cat /var/lib/quorate/inbox || true'));
  return (await Promise.all(inboxes)).join('');
}
