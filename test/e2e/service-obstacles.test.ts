// Things on a host that get in a service's way, with the real systemd.
//
// @module-tag arping
// @module-tag curl
//
// @module-tag slow

import { beforeAll, expect, test } from 'vitest';
import type { ServiceJson, ServicesJson } from '../../src/services/service-types.ts';
import { describeMachines, sharedMachines } from '../support/machines/index.ts';
import { writeFile } from '../support/machines/pages.ts';

const COPY = { areCopies: true };
const CREATE_LINK = 'ip link add vl0 up link eth0 type macvlan';
const DAEMON = 'sleep infinity >/dev/null 2>&1 & echo $! >';

const UNITS = {
  blocked: 'ExecStart=/bin/sleep infinity\nTimeoutStartSec=1',
  daemon: 'ExecStart=/bin/sleep infinity\nPIDFile=/run/daemon.pid',
  stale: 'ExecStart=/bin/tail -f /dev/null\nPIDFile=/run/stale.pid',
  // Its interface is back by the time that it has stopped.
  vlan: `ExecStart=/bin/sleep infinity\nExecStopPost=/bin/${CREATE_LINK}`,
};

describeMachines(
  'a service',
  () => {
    const host = sharedMachines(1, COPY).all[0]!;
    const reportOf = async (service: string): Promise<ServiceJson | undefined> => {
      const json = await host.run(
        'curl --silent --unix-socket /run/quorate/quorate.sock http://q/v1/services',
      );
      return (JSON.parse(json) as ServicesJson).services.find(({ name }) => name === service);
    };
    const eventually = (service: string) =>
      expect.poll(() => reportOf(service), { timeout: 45_000, interval: 200 });

    beforeAll(async () => {
      for (const [name, lines] of Object.entries(UNITS)) {
        await writeFile(host, `/etc/systemd/system/${name}.service`, `[Service]\n${lines}\n`);
      }
      await host.run(`set -e
        printf '%s\\n' 'max-voters = 1' 'profile = "wan"' >>/etc/quorate/quorate.toml
        systemctl stop quorate-services.path
        ${CREATE_LINK}
        ${DAEMON}/run/daemon.pid
        cp /run/daemon.pid /run/stale.pid
        systemd-run --no-block --unit=hung -p Type=oneshot -p Before=blocked.service sleep infinity
        cd /etc/quorate/services
        for name in ${Object.keys(UNITS).join(' ')}; do echo "unit = '$name'" >$name.toml; done
        echo 'address = "192.0.2.1/24@vl0"' >>vlan.toml
        systemctl start quorate quorate-services`);
    });

    test('that also runs outside its unit is reported by `doctor`', async () => {
      const pid = (await host.run('cat /run/daemon.pid')).trim();
      const findings = await host.waitFor('quorate doctor | grep "^fail.*outside"');
      expect(findings).toContain(`sleep (PID ${pid}) is running outside daemon.service`);
      expect(findings, 'its PID file names another program').not.toContain('stale');
    });

    test('has not failed just because its interface was recreated', async () => {
      await eventually('vlan').toMatchObject({ state: 'running' });
      await host.run('ip link delete vl0');
      await host.waitFor('ip address show vl0 | grep 192.0.2.1 && systemctl is-active vlan');
      await eventually('vlan').toMatchObject({ state: 'running' });
      expect(await reportOf('vlan')).toMatchObject({ failures: 0 });
    });

    test('that waits for another unit times out, and leaves no start in the queue', async () => {
      await eventually('blocked').toMatchObject({
        state: 'backing-off',
        reason: expect.stringMatching(/timed out.* hung\.service/),
      });
      await host.waitFor('! systemctl list-jobs | grep blocked.service');
    });
  },
  COPY,
);
