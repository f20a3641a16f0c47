// An upgrade on a single host under real systemd. test/soak/long-job.test.ts does the same through
// apt, with three machines and a long job.
//
// @module-tag slow

import { expect, test } from 'vitest';
import { describeMachines, newMachines } from '../support/machines/index.ts';

const COPY = { areCopies: true };
const pidOf = (unit: string): string => `systemctl show --property=MainPID --value ${unit}`;

describeMachines(
  'an upgrade',
  () => {
    test('leaves a service running until a job has finished', { timeout: 180_000 }, async () => {
      const host = (await newMachines(1, COPY)).all[0]!;
      await host.run(`printf '%s\\n' 'max-voters = 1' 'profile = "wan"' >>/etc/quorate/quorate.toml
        systemctl enable --now quorate
        echo 'run = "sleep 1d"' >/etc/quorate/services/web.toml
        systemd-run quorate run --lock backup --every 24h --grace 1h -- \\
          sh -c 'touch /tmp/began; until [ -e /tmp/finish ]; do sleep 0.1; done'`);
      await host.waitFor('[ -e /tmp/began ] && systemctl is-active quorate-service@web');
      const web = await host.run(pidOf('quorate-service@web'));
      const supervisor = await host.run(pidOf('quorate-services'));

      const upgrade = host.run('/usr/lib/quorate/setup install upgrade');
      await host.waitFor('systemctl status quorate | grep "waiting up to"');
      const webDuringJob = await host.run(pidOf('quorate-service@web'));
      await host.run('touch /tmp/finish');
      await upgrade;

      expect(webDuringJob).toBe(web);
      await host.waitFor('systemctl is-active quorate-service@web');
      expect(await host.run(pidOf('quorate-services'))).not.toBe(supervisor);
    });
  },
  COPY,
);
