// `run = "docker compose up"` with real Docker on three machines.

import { beforeAll, expect, test } from 'vitest';
import { installEngine, KUMA_IMAGE, WITH_ENGINES } from '../support/machines/containers.ts';
import { describeMachines, type Machine, sharedMachines } from '../support/machines/index.ts';
import { writeFile } from '../support/machines/pages.ts';

/**
 * The hyphen in the service's name becomes a backslash sequence, which has to survive YAML and
 * Docker.
 */
const SLICE = 'quorate-my\\x2dshop-containers.slice';
const LEASE = 'quorate-lease@my\\x2dshop';
const FILE = '/srv/shop/compose.yaml';
const SERVER = `pgrep --full '^/usr/bin/python3 /app/server.py'`;
const ADD = `quorate services add my-shop --run 'cd /srv/shop && docker compose up --abort-on-container-exit'`;

const GOOD = `services:
  web:
    image: ${KUMA_IMAGE}
    cgroup_parent: ${SLICE}
    ports: ["3001:3001"]
    volumes: [./data:/app/data]
`;

const BAD = `include: [more.yaml]
services:
  web: { image: "${KUMA_IMAGE}", restart: always }
  good: { image: "${KUMA_IMAGE}", restart: "no", cgroup_parent: "$QUORATE_SLICE" }
`;
const INCLUDED = `services:
  debug: { image: "${KUMA_IMAGE}", profiles: [debug], deploy: { restart_policy: { condition: any } } }
`;

describeMachines(
  'a Compose file',
  () => {
    const machines = sharedMachines(3, WITH_ENGINES);
    const [m1, m2, m3] = machines.all as [Machine, Machine, Machine];

    async function moveTo(holder: Machine): Promise<void> {
      await holder.waitFor(`quorate move my-shop ${holder.name}`);
      await holder.waitFor('curl --silent --fail --max-time 2 http://localhost:3001/');
    }

    beforeAll(async () => {
      await Promise.all(machines.all.map((machine) => installEngine(machines, machine, 'docker')));
      await Promise.all(machines.all.map((machine) => writeFile(machine, FILE, GOOD)));
      await machines.createCluster();
    }, 300_000);

    test('is refused with one message that names every change, even in included files and other profiles', async () => {
      await writeFile(m1, FILE, BAD);
      await writeFile(m1, '/srv/shop/more.yaml', INCLUDED);
      const message = await m1.run(`! ${ADD} 2>&1`);
      expect(message).toContain(`set cgroup_parent: ${SLICE} (in debug, web)`);
      expect(message).toContain('remove restart (in web)');
      expect(message).toContain('remove deploy.restart_policy (in debug)');
      await m1.run('[ ! -e /etc/quorate/services/my-shop.toml ]');
      await writeFile(m1, FILE, GOOD);
    });

    test("is read as the service's user and with its environment, not as root", async () => {
      const unit = '[Service]\nUser=nobody\nEnvironment="COMPOSE_FILE=/srv/only root.yaml"\n';
      await writeFile(m1, '/etc/systemd/system/quorate-service@other.service.d/user.conf', unit);
      await m1.run(`install --mode=600 ${FILE} '/srv/only root.yaml'; systemctl daemon-reload`);
      expect(await m1.run(`! quorate services add other --run 'docker-compose up' 2>&1`)).toContain(
        'only root.yaml: permission denied',
      );
    });

    test('runs on one host, and its containers stop cleanly when it moves', async () => {
      await m1.run(`${ADD} && cp /etc/quorate/services/my-shop.toml /mnt/share/`);
      for (const machine of [m2, m3]) {
        await machine.run('cp /mnt/share/my-shop.toml /etc/quorate/services/');
      }
      await moveTo(m1);
      await moveTo(m2);
      for (const machine of [m1, m3]) await machine.run(`! ${SERVER}`);
      await m1.waitFor(
        `[ "$(docker inspect --format '{{.State.Status}} {{.State.ExitCode}}' shop-web-1)" = 'exited 0' ]`,
        10_000,
      );
    });

    test('ends on a host that is cut off before another one starts it, and Docker cannot start it late', async () => {
      await moveTo(m2);
      await m2.run('systemctl kill --signal=STOP quorate-services');
      const heal = await m2.isolate();
      const hasLease = (machine: Machine): Promise<string> =>
        machine.run(`systemctl is-active '${LEASE}' || true`);
      const leases = (): Promise<string[]> => Promise.all([m1, m3].map(hasLease));
      await expect.poll(leases, { timeout: 30_000 }).toContain('active\n');

      await m2.run(`! ${SERVER}`);
      const next = (await hasLease(m1)) === 'active\n' ? m1 : m3;
      await next.waitFor('curl --silent --fail --max-time 2 http://localhost:3001/');
      // This is the request that a busy daemon would only get around to now.
      await m2.waitFor(`[ "$(docker inspect --format '{{.State.Status}}' shop-web-1)" = exited ]`);

      await m2.run(`! docker start shop-web-1 && ! ${SERVER}`);
      await m2.run('systemctl kill --signal=CONT quorate-services');
      await heal();
      await moveTo(m2);
    });

    test('does not start after an unsafe edit, and the status says what to change', async () => {
      await m1.run('quorate stop my-shop');
      const override = '/srv/shop/compose.override.yaml';
      for (const machine of machines.all) {
        await writeFile(machine, override, 'services: { web: { restart: always } }\n');
      }
      await m1.run('quorate start my-shop || true');
      await m1.waitFor(`quorate status my-shop | grep 'remove restart (in web)'`);
      for (const machine of machines.all) await machine.run(`! ${SERVER}`);
    });
  },
  WITH_ENGINES,
);
