// The Nomad and Swarm recipes from `quorate help recipes`: the worker never runs twice when its
// host is cut off. m3 is the Nomad server or the Swarm manager.

import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFailed, test } from 'vitest';
import { describeMachines, type Machine, newMachines } from '../support/machines/index.ts';
import { writeFile } from '../support/machines/pages.ts';
import { ServiceRuns } from '../support/machines/service-runs.ts';
import { exampleOf } from '../support/markdown.ts';
import { commandSync } from '../support/netlab/command.ts';

const WORKER = `#!/bin/sh
HOSTNAME=$QUORATE_NODE INVOCATION_ID=$QUORATE_TOKEN exec /mnt/share/record worker
`;

const nomadSettings = ({ name, address }: Machine): string => `
data_dir  = "/var/lib/nomad"
bind_addr = "${address}"
disable_update_check = true
server {
  enabled          = ${name === 'm3'}
  bootstrap_expect = 1
}
client {
  enabled           = ${name !== 'm3'}
  servers           = ["10.77.0.3"]
  cpu_total_compute = 1000
  network_interface = "eth0"
  options           = { "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean" }
}
plugin "raw_exec" {
  config { enabled = true }
}`;

/** Test machines have fewer privileges than a real host, and their disk is an overlay. */
const DOCKER_SETTINGS =
  '{"storage-driver": "vfs", "iptables": false, "bridge": "none", "ip-forward": false}';

const CREATE_IMAGE = `set -e
mkdir -p /image/bin /image/tmp; cd /image
cp /bin/busybox /bin/bash /usr/lib/quorate/node bin/
for program in sh cat sleep; do ln -s busybox bin/$program; done
cp --parents --dereference /etc/passwd /usr/local/bin/worker $(ldd bin/node bin/bash | grep --only-matching '/lib[^ ]*') .
tar --create . | docker import --change 'ENV PATH=/bin' - my-worker`;

async function cutOffHolder(runs: ServiceRuns): Promise<void> {
  const holder = await runs.waitForStart('worker');
  await holder.waitFor('quorate status worker | grep waiting:');
  const cutAtMs = Date.now();
  await holder.isolate();
  expect((await runs.waitForStart('worker', cutAtMs)).name).not.toBe(holder.name);
  expect(runs.overlaps()).toEqual([]);
}

describeMachines('exactly one instance', () => {
  const nomad = commandSync(['which', 'nomad']).stdout.trim();

  // Debian doesn't package Nomad, so it has to be on the PATH. Version 1.6 works, whereas 1.9 may
  // be unable to set up its cgroups inside a test machine.
  test.skipIf(nomad === '')('in Nomad', async () => {
    const machines = await newMachines(3);
    const runs = new ServiceRuns(machines);
    const server = machines.all[2]!;
    copyFileSync(nomad, join(machines.share, 'nomad'));
    await machines.createCluster();
    for (const host of machines.all) {
      await writeFile(host, '/usr/local/bin/worker', WORKER, '755');
      await writeFile(host, '/etc/nomad.hcl', nomadSettings(host));
      await host.run(
        'ln -s /mnt/share/nomad /usr/bin/; systemd-run --unit=nomad nomad agent -config=/etc/nomad.hcl',
      );
    }

    const atServer = `export NOMAD_ADDR=http://${server.address}:4646; cd /root`;
    await server.waitFor(`${atServer}; [ $(nomad node status | grep --count ready) = 2 ]`, 120_000);
    await writeFile(server, '/root/worker.nomad', exampleOf('recipes', 'job "worker"'));
    const [submit, check] = exampleOf('recipes', 'nomad job run').split('\n');
    await server.run(`${atServer}; ${submit}`);
    await server.waitFor(check!);
    await cutOffHolder(runs);
  });

  test('in Docker Swarm', async () => {
    const machines = await newMachines(3, { packages: ['docker.io', 'busybox-static'] });
    const runs = new ServiceRuns(machines);
    const [m1, m2, manager] = machines.all as [Machine, Machine, Machine];
    for (const host of machines.all) {
      await writeFile(host, '/usr/local/bin/worker', WORKER, '755');
      await writeFile(host, '/etc/docker/daemon.json', DOCKER_SETTINGS);
      await host.run(
        'systemctl stop docker docker.socket; systemctl reset-failed; systemctl start docker',
      );
    }

    onTestFailed(
      async () =>
        void process.stderr.write(
          await m1.run('docker logs $(docker ps --latest --quiet) 2>&1').catch(String),
        ),
    );
    for (const host of [m1, m2]) await host.run(CREATE_IMAGE);
    await machines.createCluster();
    await manager.run(`docker swarm init --availability drain --advertise-addr ${manager.address}`);
    const token = (await manager.run('docker swarm join-token --quiet worker')).trim();
    for (const host of [m1, m2]) {
      await host.run(`docker swarm join --token ${token} ${manager.address}`);
    }

    // There is no registry and no bridge, and the worker records its runs in the shared directory.
    const here =
      '--no-resolve-image --detach --network host --mount type=bind,src=/mnt/share,dst=/mnt/share';
    const [create, check] = exampleOf('recipes', 'docker service create').split(/(?<!\\)\n/);
    await manager.run(create!.replace('--init', `--init ${here}`));
    await manager.waitFor(check!);
    await cutOffHolder(runs);
  });
});
