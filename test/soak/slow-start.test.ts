// Three failures used to count only within a minute, so a unit whose start kept timing out after
// half a minute or more stayed on its host forever.

import { test } from 'vitest';
import { describeMachines, type Machine, newMachines } from '../support/machines/index.ts';
import { writeFile } from '../support/machines/pages.ts';

const COPY = { areCopies: true };
const UNIT = `[Service]
TimeoutStartSec=31
ExecStartPre=sh -c '! [ -e /hangs ] || sleep 1d'
ExecStart=sleep 1d
`;

describeMachines(
  'a service whose start keeps timing out',
  () => {
    test('moves to another host', async () => {
      const machines = await newMachines(3, COPY);
      const [broken, healthy] = machines.all as [Machine, Machine];
      await machines.createCluster();
      await broken.run('touch /hangs');

      for (const host of [broken, healthy]) {
        await writeFile(host, '/etc/systemd/system/db.service', UNIT);
        await writeFile(host, '/etc/quorate/services/db.toml', 'unit = "db"');
        await broken.waitFor('systemctl show db | grep ActiveState=activating');
      }

      await healthy.waitFor('systemctl is-active db', 200_000);
    });
  },
  COPY,
);
