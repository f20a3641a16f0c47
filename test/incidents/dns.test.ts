// Seeds that are given by name, while DNS is late, down or misleading.
//
// @module-tag hosts
// @module-tag dnsmasq

import { setTimeout as sleep } from 'node:timers/promises';
import {
  expectUndisturbed,
  newSite,
  SEED_NAMES,
  startAll,
  startCluster,
  untilHealthy,
} from '../support/site/index.ts';
import { incident } from './incident.ts';

incident(
  {
    situation: 'After a power failure, hosts with two networks boot before their name server',
    sources: ['prometheus/alertmanager#1661', 'hashicorp/consul#1959'],
    survives: true,
  },
  async () => {
    const { hosts, router } = await newSite(3);
    await router.serveNames(hosts);
    for (const host of hosts) await host.addUplink();
    await startCluster(hosts, { join: SEED_NAMES });

    await Promise.all(hosts.map(({ agent }) => agent.kill()));
    const repairDns = await router.drop('udp dport 53');
    await startAll(hosts);
    await repairDns();
    await untilHealthy(hosts);
  },
);

incident(
  {
    situation: 'DNS loses its records while hosts with two networks are running',
    sources: ['prometheus/alertmanager#1661'],
    survives: true,
  },
  async () => {
    const { hosts, router } = await newSite(3);
    await router.serveNames(hosts);
    for (const host of hosts) await host.addUplink();
    await startCluster(hosts, { join: SEED_NAMES });

    await expectUndisturbed(hosts, async () => {
      await router.serveNames([]);
      await sleep(35_000);
    });
  },
);

incident(
  {
    situation: "A new host's first name server is dead",
    sources: ['hickory-dns/hickory-dns#2150'],
    survives: true,
  },
  async () => {
    const { hosts, seeds, router, h1, h4 } = await newSite(4);
    await router.serveNames(hosts);
    await startCluster(seeds);

    await h1.drop('udp dport 53');
    h4.nameServers = [h1.ip, router.ip];
    await h4.start({ join: SEED_NAMES });
    await untilHealthy(hosts);
  },
);

incident(
  {
    situation: 'The only seed resolves its own name to 127.0.1.1',
    sources: ['hashicorp/vagrant#7263', 'hashicorp/consul#2868'],
    survives: true,
  },
  async () => {
    const { hosts, router } = await newSite(3);
    await router.serveNames(hosts);
    for (const host of hosts) {
      host.etcHosts.push(`127.0.1.1 ${host.name}.test`);
      await host.run(`ip route add default via ${router.ip}`);
    }
    await startAll(hosts, { join: 'h1.test' });
    await untilHealthy(hosts);
  },
);

incident(
  {
    situation: 'Seeds have both A and AAAA records',
    sources: ['hashicorp/consul#6531'],
    survives: true,
  },
  async () => {
    const { hosts } = await newDualStackSite();
    await startAll(hosts, { join: SEED_NAMES });
    await untilHealthy(hosts);
  },
);

incident(
  {
    situation: 'Seeds have both A and AAAA records, but the firewalls only allow IPv4',
    sources: ['hashicorp/consul#529', 'grafana/tempo#1544'],
    survives: 'The agents move to IPv4.',
  },
  async () => {
    const { hosts, net } = await newDualStackSite();
    for (const host of hosts) {
      await host.drop('meta nfproto ipv6 meta l4proto { tcp, udp } th dport 7946');
      host.ip = net.addressOf(host.number);
    }
    await startAll(hosts, { join: SEED_NAMES });
    await untilHealthy(hosts);
  },
);

/** Three hosts with both kinds of address, of which the resolver prefers IPv6. */
async function newDualStackSite() {
  const site = await newSite(3);
  const ipv4Records = site.hosts.map(({ name, ip }) => ({ name, ip }));
  for (const host of site.hosts) {
    host.ip = `2001:db8::${host.number}`;
    await host.run(`ip address add ${host.ip}/64 dev eth0 nodad`);
  }
  await site.router.serveNames([...ipv4Records, ...site.hosts]);
  return site;
}
