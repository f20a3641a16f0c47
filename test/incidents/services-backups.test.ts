// What the backup of a virtual machine does to a service.

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import { describeMachines, type Machine } from '../support/machines/index.ts';
import { exampleOf } from '../support/markdown.ts';
import { command } from '../support/netlab/command.ts';
import { incident } from './incident.ts';
import { WebCluster } from './web-cluster.ts';

/** A machine's own disk is in memory, and can't be frozen. */
const STATE_ON_EXT4 = `mknod /dev/loop-control c 10 237
  for i in $(seq 0 63); do mknod /dev/loop$i b 7 $i; done
  mkfs.ext4 -q /root/disk 64M
  flock /mnt/share mount --mkdir -o loop /root/disk /var/lib/quorate`;

describeMachines('a backup', () => {
  const web = new WebCluster({ prepare: STATE_ON_EXT4 });

  incident(
    {
      situation: "A backup freezes the disk with each agent's state for 12 s",
      sources: ['patroni/patroni#3407', 'patroni/patroni#1765'],
      survives: 'The service stays where it is.',
    },
    async () => {
      // This runs outside the machine and our session, so the disk thaws even if we are killed.
      const script = 'exec <"$0"; fsfreeze -f /dev/stdin; sleep 12; fsfreeze -u /dev/stdin';
      const freeze = ({ pid }: Machine): Promise<string> =>
        command(['setsid', '--wait', 'sh', '-ec', script, `/proc/${pid}/root/var/lib/quorate`]);
      await web.expectToStay(() => Promise.all(web.hosts.map(freeze)));
    },
  );

  incident(
    {
      situation: "A backup pauses a service's host for 5 s",
      sources: ['acassen/keepalived#2066', 'patroni/patroni#3407'],
      survives: 'The service restarts or moves, even with a failover delay.',
    },
    async () => {
      const [holder] = await web.untilReady();
      await holder.run('quorate failover-delay 30s');
      web.afterwards('quorate failover-delay 0s', [holder]);
      const pid = await holder.run('cat /run/nginx.pid');
      await stun(holder);
      await holder.waitFor(`! kill -0 ${pid}`);
      expect(await (await web.untilServed()).run('systemctl is-active nginx')).toBe('active\n');
    },
  );
});

describeMachines('a backup, with the profile that the manual recommends', () => {
  const web = new WebCluster();

  incident(
    {
      situation: 'The same pause, with the profile `wan`',
      sources: ['patroni/patroni#3407'],
      survives: 'The service stays where it is.',
    },
    async () => {
      const [holder] = await web.untilReady();
      await holder.run(`echo y | ${exampleOf('voters', 'quorate profile wan')}`);
      // It matters how long ago the lease was renewed, so once isn't enough.
      for (let i = 0; i < 6; i++) {
        await sleep(500 * i);
        await web.expectToStay(stun);
      }
    },
  );
});

async function stun(host: Machine): Promise<void> {
  await host.pause();
  await sleep(5000);
  await host.resume();
}
