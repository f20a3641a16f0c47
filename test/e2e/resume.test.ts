// Follows the manual on the same three hosts: first agents that are started by hand, and then the
// package and `quorate up`. Each test continues where the previous one ended.
//
// @module-tag slow

import { readFileSync } from 'node:fs';
import { beforeAll, expect, test } from 'vitest';
import type { StatusJson } from '../../src/api-types.ts';
import { describeMachines, type Machine, sharedMachines } from '../support/machines/index.ts';
import { exampleOf } from '../support/markdown.ts';

const COPY = { areCopies: true };
const MANUAL = readFileSync(new URL('../../src/manual/start.md', import.meta.url), 'utf8');
const JOIN = 'join = ["10.77.0.1", "10.77.0.2", "10.77.0.3"]';

const statusOf = async (host: Machine): Promise<StatusJson> =>
  JSON.parse(await host.run('quorate status --json || true')) as StatusJson;

describeMachines(
  'hosts whose agents were first started by hand',
  () => {
    const machines = sharedMachines(3, COPY);
    const [m1, m2, m3] = machines.all as [Machine, Machine, Machine];
    const [, program] = /to three hosts as `(.+?)`/.exec(MANUAL)!;
    let clusterId: string | null;

    beforeAll(async () => {
      const example = exampleOf('start', '--key-file').replaceAll('10.0.0.', '10.77.0.');
      const [newKey, agent] = example.split('\n');
      // The others can't reach the network of m2's default route.
      await m2.run(`ip link add wan type veth peer name isp && ip link set wan up && ip link set isp up &&
        ip address add 10.88.0.2/24 dev wan && ip route replace default via 10.88.0.1`);
      for (const host of machines.all) {
        await host.run(`set -e; cp /usr/lib/quorate/quorate.cjs /root; dpkg --purge quorate
          [ /usr/bin/node -ef ${process.execPath} ] || ln -sf ${process.execPath} /usr/bin/node
          cp /root/quorate.cjs ${program}; cd /mnt/share
          [ -e cluster.key ] || ${newKey}
          systemd-run --unit=by-hand --same-dir ${agent}`);
      }
      for (const host of machines.all) await host.waitFor('quorate wait can-lose=1');
      ({ clusterId } = await statusOf(m1));
      for (const host of machines.all) {
        await host.run('systemctl stop by-hand && dpkg --force-depends --install /mnt/quorate.deb');
      }
    }, 300_000);

    test('the package replaces the copied program', async () => {
      expect(await m1.run(`dpkg --search ${program}`)).toBe(`quorate: ${program}\n`);
    });

    test('`up` says what to type on the other hosts, and lets a script go on to them', async () => {
      expect(await m1.run('quorate up 2>&1')).toBe(
        `m1 is resuming its existing cluster with m2 and m3
  → on each host where the agent isn't running, run as root: quorate up
Too few of them answer so far. The agent keeps trying. To see the result: quorate up
`,
      );
    });

    test('on a terminal, `up` says so first, and then waits for them', async () => {
      const waiting = m1.run('script --quiet --flush --return --command "quorate up" /root/screen');
      await m1.waitFor('grep "m1 is resuming" /root/screen');
      for (const host of [m2, m3]) await host.run('quorate up');
      expect(await waiting).toContain('the cluster is up: m1, m2');
    });

    test('they keep their cluster and their addresses', async () => {
      for (const host of machines.all) {
        await host.run('quorate wait can-lose=1');
        expect(await statusOf(host)).toMatchObject({ clusterId, address: `${host.address}:7946` });
      }
    });

    test('`up` has written the key and `join`', async () => {
      for (const host of machines.all) {
        await host.run('cmp /etc/quorate/key /mnt/share/cluster.key');
        expect(await host.run('grep ^join /etc/quorate/quorate.toml')).toContain(JOIN);
      }
    });

    test('`up` adds a missing `join` without restarting the agent', async () => {
      const showPid = 'systemctl show --property=MainPID quorate';
      const pid = await m1.run(showPid);
      await m1.run('sed -i /^join/d /etc/quorate/quorate.toml && quorate up');
      expect(await m1.run('grep ^join /etc/quorate/quorate.toml')).toContain(JOIN);
      expect(await m1.run(showPid)).toBe(pid);
    });

    test('a backup of /etc/quorate is enough to rejoin with a new disk', async () => {
      await m3.run('cp -a /etc/quorate /mnt/share/backup');
      await m3.powerOff();
      await m3.wipe();
      await m3.boot();
      await m3.run('cp -aT /mnt/share/backup /etc/quorate && systemctl start quorate');
      await m3.waitFor('quorate wait quorate');
      expect(await statusOf(m3)).toMatchObject({ clusterId });
    });
  },
  COPY,
);
