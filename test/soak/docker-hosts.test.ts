// "Docker on real hosts" in `quorate help start`, with real Docker on three machines.

import { beforeAll, expect, test } from 'vitest';
import type { MemberJson } from '../../src/api-types.ts';
import { buildAgentImage } from '../support/machines/containers.ts';
import { describeMachines, type Machine, sharedMachines } from '../support/machines/index.ts';
import { exampleOf } from '../support/markdown.ts';

/** Debian 12's Docker 20.10 leaves stale conntrack entries behind. Debian 13's 26.1 didn't. */
const WITH_DOCKER = { packages: ['conntrack', 'docker.io'] };

const QUORATE = 'docker exec quorate quorate';
const REMOVE = 'docker stop quorate && docker rm --volumes quorate';
const START = exampleOf('start', '--network host').replaceAll('10.0.0.', '10.77.0.');

describeMachines(
  'an agent in Docker',
  () => {
    const machines = sharedMachines(3, WITH_DOCKER);
    const [m1, m2, m3] = machines.all as [Machine, Machine, Machine];

    async function members(): Promise<MemberJson[]> {
      return JSON.parse(await m1.run(`${QUORATE} members --json`)).members;
    }

    async function waitUntilHealthy(): Promise<void> {
      for (const machine of machines.all) await machine.waitFor(`${QUORATE} wait can-lose=1`);
    }

    async function reboot(machine: Machine): Promise<void> {
      // As in any orderly shutdown, the agent gets TERM and exits with 0.
      await machine.run('systemctl stop docker.socket docker');
      await machine.powerOff();
      await machine.boot();
    }

    beforeAll(async () => {
      await Promise.all(machines.all.map((machine) => buildAgentImage(machines, machine)));
      await m1.run(exampleOf('start', 'key new /out/'));
      await m1.run('cp /root/quorate.key /mnt/share/');
      for (const machine of [m2, m3]) await machine.run('cp /mnt/share/quorate.key /root/');
      await Promise.all(machines.all.map((machine) => machine.run(START)));
      await waitUntilHealthy();
    });

    test("has its host's name and address", async () => {
      expect(await members()).toMatchObject(
        machines.all.map(({ name, address }) => ({ name, address: `${address}:7946` })),
      );
    });

    test('is the same member after its container is replaced', async () => {
      const ids = (await members()).map(({ id }) => id);
      await m3.run(REMOVE);
      await m3.run(START);
      await waitUntilHealthy();
      expect((await members()).map(({ id }) => id)).toEqual(ids);
    });

    test("lets another container take over a lock when the holder's host loses power", async () => {
      const worker = exampleOf('start', '--name worker');
      const hasWorked = 'docker logs worker | grep UTC';
      await m2.run(worker);
      await m2.waitFor(hasWorked);
      await m1.run(worker);
      await m1.waitFor('docker logs worker 2>&1 | grep m2');
      await m1.run(`! ${hasWorked}`);
      await m2.powerOff();
      await m1.waitFor(hasWorked);
      await m2.boot();
      await waitUntilHealthy();
    });

    test('returns after a reboot', async () => {
      await reboot(m3);
      await waitUntilHealthy();
    });

    // moby/moby#8795 and hashicorp/consul#352.
    test("behind published ports, recovers from stale conntrack entries with the manual's command", async () => {
      const publishAt = (ip: string): string =>
        START.replace(
          '--network host',
          `--network inner --ip ${ip} --hostname m3 --publish 7946:7946 --publish 7946:7946/udp`,
        ).replace('--join', `--advertise ${m3.address} --join`);

      await m3.run(`${REMOVE} && docker network create --subnet 172.30.0.0/24 inner`);
      // Docker only overlooks the entries of flows that the container began, so it must send first.
      const dropIncoming = 'PREROUTING --table raw --in-interface eth0 --protocol udp --jump DROP';
      await m3.run(`iptables --append ${dropIncoming} && conntrack --flush`);
      await m3.run(publishAt('172.30.0.2'));
      for (const { address } of [m1, m2]) {
        await m3.waitFor(`conntrack -L -p udp --src 172.30.0.2 --dst ${address} | grep sport=7946`);
      }
      await m3.run(`iptables --delete ${dropIncoming}`);
      await waitUntilHealthy();

      await m3.run(REMOVE);
      await m3.run(publishAt('172.30.0.3'));
      await m1.waitFor(`${QUORATE} members | grep '^m3.suspect'`);
      await m1.run(`! ${QUORATE} wait can-lose=1 --timeout 20s`);
      await m3.run(exampleOf('start', 'conntrack -D'));
      await waitUntilHealthy();
    });

    test('returns after a reboot as the witness of `quorate help two-hosts`', async () => {
      await m3.run(`${REMOVE}; conntrack --flush`);
      await m3.run(exampleOf('two-hosts', 'docker run').replace('10.0.0.1', m1.address));
      await waitUntilHealthy();
      await reboot(m3);
      await waitUntilHealthy();
    });
  },
  WITH_DOCKER,
);
