// Agents behind NAT, as in Docker with published ports.
//
// @module-tag hosts
// @module-tag conntrack

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import {
  Container,
  expectUndisturbed,
  type Host,
  newSite,
  startAll,
  startCluster,
  untilHealthy,
} from '../support/site/index.ts';
import { incident } from './incident.ts';

incident(
  {
    situation:
      'Containers publish their port and set `--advertise`, and NAT picks random source ports',
    sources: ['hashicorp/consul#1465'],
    survives: true,
  },
  async () => {
    const { hosts } = await newSite(3);
    const containers = await startContainers(hosts, { hasRandomPorts: true });
    await expectUndisturbed(containers, () => sleep(20_000));
  },
);

incident(
  {
    situation: 'Containers publish their port, but none sets `--advertise`',
    sources: ['hashicorp/consul#1212'],
    fails: 'No cluster forms. `status` says',
    message: "… advertises 172.17.0.2:7946, where it doesn't answer, but its packets come from …",
  },
  async ({ keepsSaying, untilSaid }) => {
    const { hosts } = await newSite(3);
    const containers = await Promise.all(hosts.map((host) => Container.on(host)));
    await startAll(containers);
    await keepsSaying(() => containers[0]!.problems());
    for (const container of containers) {
      await untilSaid(() => container.problems());
      expect((await container.agent.status()).state).not.toBe('quorate');
    }
  },
);

incident(
  {
    situation: 'A gossip-only container joins without `--advertise`',
    sources: ['hashicorp/consul#1212'],
    fails: "The others can't reach it. Their `status` says",
    message:
      "h4 advertises 172.17.0.2:7946, where it doesn't answer, but its packets come from 10.77.0.4",
  },
  async ({ keepsSaying }) => {
    const { seeds, h1, h4 } = await newSite(4);
    await startCluster(seeds);

    const container = await Container.on(h4);
    await container.start({ role: 'gossip' });
    await keepsSaying(() => h1.problems());
  },
);

incident(
  {
    situation: 'A witness is behind NAT, with no forwarded port',
    sources: ['hashicorp/consul#1465'],
    fails: "The others can't reach it. Their `status` says",
    message:
      "h3 advertises 172.17.0.2:7946, where it doesn't answer, but its packets come from 10.77.0.3",
  },
  async ({ keepsSaying }) => {
    const { h1, h2, h3 } = await newSite(3);
    const witness = await Container.on(h3, { published: [] });
    await startAll([h1, h2], { join: h1.ip });
    await witness.start({ join: h1.ip, role: 'witness' });
    await keepsSaying(() => h1.problems());
  },
);

incident(
  {
    situation: 'A container is replaced, and its host keeps forwarding UDP to the old one',
    sources: ['moby/moby#8795', 'hashicorp/consul#352'],
    fails: 'It is unreachable until you delete the entries. `status` and `doctor` say',
    message: 'NAT there has a stale conntrack entry',
  },
  async ({ keepsSaying, untilSaid }) => {
    const { hosts, h3 } = await newSite(3);
    const [c1, c2, c3] = await startContainers(hosts);

    // The peers keep sending, so the host's entries for the old container never expire.
    await c3.replace();
    await keepsSaying(() => c1.problems());
    await untilSaid(() => c1.quorate('doctor'));

    const remedy = 'conntrack -D -p udp --dport 7946';
    expect(await c1.problems()).toContain(`run this on ${h3.ip}: ${remedy}`);
    await h3.run(remedy);
    await untilHealthy([c1, c2, c3]);
  },
);

incident(
  {
    situation: 'The containers of two voters out of three are replaced in that way',
    sources: ['moby/moby#8795', 'hashicorp/consul#352'],
    fails: 'The third is fenced. `status` says',
    message: 'NAT there has a stale conntrack entry',
  },
  async ({ keepsSaying, untilSaid }) => {
    const { hosts } = await newSite(3);
    const [c1, c2, c3] = await startContainers(hosts);

    await c2.replace();
    await untilSaid(() => c1.problems());
    await c3.replace();
    await c1.agent.untilState('fenced');
    await keepsSaying(() => c1.problems());
  },
);

incident(
  {
    situation: 'A router masquerades between two subnets, and keeps losing its NAT table',
    sources: ['hashicorp/consul#742'],
    survives: true,
  },
  async () => {
    const { hosts, seeds, router, h4, h5 } = await newSite(5);
    // The subnets share a switch, so a redirect would let the hosts bypass the router.
    for (const host of hosts) await host.drop('icmp type redirect');
    await router.run('ip address add 10.77.1.254/24 dev eth0');
    await router.masquerade('ip saddr 10.77.0.0/16');
    for (const host of seeds) await host.run(`ip route add default via ${router.ip}`);
    for (const host of [h4, h5]) {
      await host.moveTo(`10.77.1.${host.number}`);
      await host.run('ip route add default via 10.77.1.254');
    }
    await startCluster(hosts);

    await expectUndisturbed(hosts, async () => {
      for (let i = 0; i < 6; i++) {
        await router.run('conntrack -D -p udp --src-nat; conntrack -F');
        await sleep(6000);
      }
    });
  },
);

/** Forms a cluster of three containers, each of which advertises its host's address. */
async function startContainers(hosts: Host[], options = { hasRandomPorts: false }) {
  const containers = await Promise.all(hosts.map((host) => Container.on(host, options)));
  await Promise.all(containers.map((container) => container.start({ advertise: container.ip })));
  await untilHealthy(containers);
  return containers as [Container, Container, Container];
}
