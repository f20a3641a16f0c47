// Finding the cluster when its seeds move, are split, or sit behind a load balancer.
//
// @module-tag hosts
// @module-tag dnsmasq

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import {
  expectUndisturbed,
  newSite,
  SEED_NAMES,
  startAll,
  startCluster,
  untilHealthy,
} from '../support/site/index.ts';
import { until } from '../support/until.ts';
import { incident } from './incident.ts';

incident(
  {
    situation: 'All voters restart with new addresses, and DNS follows later',
    sources: ['hashicorp/consul#3902', 'prometheus/alertmanager#1428'],
    survives: true,
  },
  async () => {
    const { hosts, seeds, router } = await newClusterWithMembers();
    await Promise.all(seeds.map(({ agent }) => agent.kill()));
    for (const host of seeds) await host.moveTo(`10.77.0.1${host.number}`);
    await startAll(seeds);

    await sleep(15_000);
    await router.serveNames(seeds);
    await untilHealthy(hosts);
  },
);

incident(
  {
    situation: 'Voters restart with new addresses one by one, and DNS keeps the old ones',
    sources: ['hashicorp/consul#3902'],
    survives: 'A member keeps its lease throughout.',
  },
  async () => {
    const { hosts, seeds, h4 } = await newClusterWithMembers();
    await expectUndisturbed([h4], async () => {
      for (const host of seeds) {
        await host.agent.stop();
        await host.moveTo(`10.77.0.1${host.number}`);
        await host.start();
        await untilHealthy(hosts);
      }
    });
  },
);

incident(
  {
    situation: "Voters restart with each other's addresses",
    sources: ['hashicorp/consul#1580', 'strapdata/elassandra#189'],
    survives: true,
  },
  async () => {
    const { hosts, seeds } = await newClusterWithMembers();
    await Promise.all(seeds.map(({ agent }) => agent.kill()));
    for (const host of seeds) await host.moveTo(`10.77.0.${(host.number % 3) + 1}`);
    await startAll(seeds);
    await untilHealthy(hosts);
  },
);

incident(
  {
    situation: 'All voters return with empty disks while a member keeps running',
    sources: ['hashicorp/consul#2461'],
    fails: 'The member is fenced. `status` says',
    message: '… came back with an empty state directory',
  },
  async ({ keepsSaying }) => {
    const { seeds, h4 } = await newClusterWithMembers();
    await Promise.all(seeds.map(({ agent }) => agent.kill()));
    for (const host of seeds) {
      host.wipe();
      await host.start();
      await until(() => host.agent.member('h4').then(Boolean));
    }

    await h4.agent.untilState('fenced');
    await keepsSaying(() => h4.problems());
  },
);

incident(
  {
    situation:
      'All voters return with empty disks, and form a new cluster before a member finds them',
    sources: ['hashicorp/consul#2461'],
    fails: 'The member is fenced. `status` says',
    message: 'there is another cluster with the same key',
  },
  async ({ keepsSaying }) => {
    const { net, seeds, h4 } = await newClusterWithMembers();
    await Promise.all(seeds.map(({ agent }) => agent.kill()));
    const heal = await net.split([1, 2, 3], [4, 5]);
    for (const host of seeds) host.wipe();
    await startCluster(seeds);
    // As long as h4 has a lease, the old cluster seems to work, and the new one would rejoin it.
    await h4.agent.untilState('fenced');
    await heal();

    await keepsSaying(() => h4.problems());
    await h4.agent.untilState('fenced');
  },
);

incident(
  {
    situation:
      "A new cluster's only seed is a load balancer, which happens to send each host to itself",
    sources: ['hashicorp/consul#3256'],
    fails: 'No cluster forms until you list the hosts. `status` says',
    message:
      '10.77.0.254:7946: is this agent itself … If the other hosts are running, name them here instead',
  },
  async ({ keepsSaying, untilSaid }) => {
    const { hosts, router, h1 } = await newSite(3);
    for (const host of hosts) {
      const lift = await router.balance([host]);
      await host.start({ join: router.ip });
      await untilSaid(() => host.problems());
      await lift();
    }
    await router.balance(hosts);
    await keepsSaying(() => h1.problems());

    for (const { agent } of hosts) await agent.stop();
    await startCluster(hosts, { join: hosts.map(({ ip }) => ip).join(',') });
  },
);

incident(
  {
    situation: 'Hosts join through a load balancer',
    sources: ['hashicorp/consul#2461'],
    survives: true,
  },
  async () => {
    const { hosts, seeds, router, h4, h5 } = await newSite(5);
    await router.balance(seeds);
    await startCluster(seeds);

    await h4.start({ join: router.ip, role: 'member' });
    await h5.start({ join: router.ip, role: 'gossip' });
    await untilHealthy(hosts);
  },
);

incident(
  {
    situation: 'Hosts join through a load balancer that forwards only TCP',
    sources: ['hashicorp/consul#2461'],
    fails: "A member joins, but a gossip-only agent can't. Its `status` says",
    message: 'no other member answers … a gossip-only agent cannot join over TCP',
  },
  async ({ keepsSaying }) => {
    const { seeds, router, h4, h5 } = await newSite(5);
    await router.balance(seeds, 'tcp');
    await startCluster(seeds);

    await h4.start({ join: router.ip, role: 'member' });
    await h5.start({ join: router.ip, role: 'gossip' });
    await untilHealthy([...seeds, h4]);
    await keepsSaying(() => h5.problems());
  },
);

incident(
  {
    situation: 'The network is split in half when six hosts first start',
    sources: ['akka/akka-management#570'],
    survives: 'They wait, and form one cluster when it heals.',
  },
  async () => {
    const { hosts, net, router } = await newSite(6);
    await router.serveNames(hosts.map(({ ip }) => ({ name: 'all', ip })));
    const heal = await net.split([1, 2, 3], [4, 5, 6]);
    await startAll(hosts, { join: 'all.test' });

    await sleep(20_000);
    const everQuorate = () => hosts.filter((host) => host.countLogged('quorate') > 0).length;
    expect(everQuorate()).toBe(0);
    await heal();
    await untilHealthy(hosts);
    await until(() => everQuorate() === 6);
  },
);

/** Three voters, the member h4 and the gossip-only h5, which all join by name. */
async function newClusterWithMembers() {
  const site = await newSite(5);
  await site.router.serveNames(site.seeds);
  await startCluster(site.seeds, { join: SEED_NAMES });
  await site.h4.start({ join: SEED_NAMES, role: 'member' });
  await site.h5.start({ join: SEED_NAMES, role: 'gossip' });
  await untilHealthy(site.hosts);
  return site;
}

incident(
  {
    situation: "`--join` has the port of a seed's HTTP API",
    sources: ['hashicorp/consul#1643'],
    fails: "The host can't join. `status` says",
    message: '10.77.0.1:7947: its answer cannot be read: is that an agent?',
  },
  async ({ keepsSaying }) => {
    const { hosts, seeds, h1, h4 } = await newSite(4);
    await startCluster(seeds, { http: '0.0.0.0:7947' });

    await h4.start({ join: `${h1.ip}:7947` });
    await keepsSaying(() => h4.problems());

    await h4.agent.stop();
    await h4.start({ join: h1.ip });
    await untilHealthy(hosts);
  },
);

incident(
  {
    situation: "A host restarts with another cluster's `--join` and key file",
    sources: ['hashicorp/consul#4074'],
    survives: 'It stays in its own cluster, and the two stay apart. `status` says',
    message: "… contains the key …, which this agent doesn't accept",
  },
  async ({ keepsSaying }) => {
    const { hosts, seeds, h3, newKeyFile } = await newSite(6);
    const others = hosts.slice(3);
    const settings = { join: others.map(({ ip }) => ip).join(), 'key-file': newKeyFile() };
    await Promise.all([startCluster(seeds), startCluster(others, settings)]);

    await h3.agent.stop();
    await h3.start(settings);
    await keepsSaying(() => h3.problems());
    await untilHealthy(seeds);
    await untilHealthy(others);
  },
);
