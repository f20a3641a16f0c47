// The manual's backup is running while its host's package is upgraded. JOB_S=1200 makes it take the
// twenty minutes of a real one. The default just outlasts systemd's limit for a stop.

import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { describeMachines, type Machine, newMachines } from '../support/machines/index.ts';
import { writeFile } from '../support/machines/pages.ts';
import { exampleOf } from '../support/markdown.ts';

const JOB_S = Number(process.env.JOB_S ?? 150);
const PID_OF_WEB = 'systemctl show --property=MainPID --value quorate-service@web';
const BACKUP = `#!/bin/sh\ntouch /tmp/began; sleep ${JOB_S}; ${PID_OF_WEB} >/tmp/done\n`;

describeMachines('an upgrade', () => {
  test('waits for a job while services run on, and raises no alarm', {
    timeout: 1000 * (JOB_S + 600),
  }, async () => {
    const machines = await newMachines(3, { areCopies: true });
    const [host, other] = machines.all as [Machine, Machine];
    await machines.createCluster();
    for (const one of machines.all) {
      await writeFile(one, '/etc/quorate/services/web.toml', 'run = "sleep 1d"');
    }
    await host.waitFor('systemctl is-active quorate-service@web || quorate move web m1');
    await writeFile(host, '/usr/local/bin/backup', BACKUP);
    const [cronLine] = /quorate run .*/.exec(exampleOf('run', '/usr/local/bin/backup'))!;
    await host.run(`chmod +x /usr/local/bin/backup && systemd-run ${cronLine}`);
    await host.waitFor('[ -e /tmp/began ] && systemctl is-active quorate-service@web');
    const pidOfWeb = await host.run(PID_OF_WEB);

    cpSync(machines.deb, join(machines.share, 'quorate.deb'));
    const output = await host.run('apt-get install --yes --reinstall /mnt/share/quorate.deb');
    expect(output).toMatch(/quorate is waiting up to (59m|1h).* for .*backup.* to finish/);
    expect(await host.run('cat /tmp/done')).toBe(pidOfWeb);
    await other.waitFor('quorate status | grep "All is well"');
    expect(await other.run('quorate status backup')).toContain('exit code 0');
    expect(await other.run('quorate events --since 1h --json')).not.toContain('"type":"problem"');
  });
});
