// Networks that let only some packets through.
//
// @module-tag hosts

import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished } from 'vitest';
import { requestLock } from '../support/agents/request-lock.ts';
import {
  expectUndisturbed,
  type Host,
  newSite,
  startAll,
  startCluster,
  untilHealthy,
} from '../support/site/index.ts';
import { until } from '../support/until.ts';
import { incident } from './incident.ts';

incident(
  {
    situation: "A new host's firewall allows only TCP",
    sources: ['hashicorp/consul#5195', 'prometheus/alertmanager#1550'],
    fails: '`status` says',
    message: 'UDP is blocked, although TCP works',
  },
  async ({ keepsSaying }) => {
    const { seeds, h4 } = await newSite(4);
    await startCluster(seeds);

    await h4.drop('udp dport 7946');
    for (const host of seeds) await host.drop(`ip saddr ${h4.ip} udp dport 7946`);
    await h4.start();
    await keepsSaying(() => h4.problems());
  },
);

incident(
  {
    situation: "A new host's firewall allows only UDP",
    sources: ['hashicorp/consul#2811'],
    fails: '`status` says',
    message: 'allow TCP to the agent on …',
  },
  async ({ keepsSaying }) => {
    const { seeds, h4 } = await newSite(4);
    await startCluster(seeds);

    await h4.drop('tcp dport 7946');
    for (const host of seeds) await host.drop(`ip saddr ${h4.ip} tcp dport 7946`);
    await h4.start();
    await keepsSaying(() => h4.problems());
  },
);

incident(
  {
    situation: "At a first start, one host's firewall allows only UDP",
    sources: ['hashicorp/consul#2811'],
    fails: 'No cluster forms, and `status` says',
    message: 'waiting for h3 to join it over TCP … a firewall only lets UDP through',
  },
  async ({ untilSaid }) => {
    const { hosts, h1, h3 } = await newSite(3);

    const open = await h3.drop('meta l4proto tcp');
    await startAll(hosts);
    await untilSaid(() => h1.problems());

    await open();
    await untilHealthy(hosts);
  },
);

incident(
  {
    situation: "A new host's firewall allows only outgoing connections",
    sources: ['hashicorp/consul#1765'],
    fails: "It joins, but the others can't connect to it. `status` says",
    message: 'TCP is blocked, although UDP works',
  },
  async ({ keepsSaying }) => {
    const { seeds, h1, h4 } = await newSite(4);
    await startCluster(seeds);

    // Both sides send UDP from port 7946, so the firewall takes the others' packets for replies.
    await h4.drop('iifname eth0 ct state new');
    await h4.start();
    await h4.agent.untilState('quorate');
    await keepsSaying(() => h1.problems());
  },
);

incident(
  {
    situation: 'A host with 64 locks fails on a network with an MTU of 1,280',
    sources: ['hashicorp/memberlist#94'],
    survives: 'All of its locks move.',
  },
  async () => {
    const { hosts, h2, h3 } = await newSite(3);
    for (const host of hosts) {
      await host.run('ip link set eth0 mtu 1280');
      await dropLargerThan(host, 1280);
    }
    await startCluster(hosts);
    await takeLocks(h3);

    await Promise.all([takeLocks(h2), h3.agent.kill()]);
  },
);

incident(
  {
    situation: 'An overlay network silently drops packets of more than 1,450 bytes',
    sources: ['kubernetes/kubeadm#1353'],
    fails:
      "With 64 locks, a new host can't join until you lower the MTU. `status` suspects it, and `doctor` says",
    message: 'small packets arrive …, large ones do not … reduce the MTU',
  },
  async ({ untilSaid }) => {
    const { hosts, seeds, h3, h4 } = await newSite(4);
    for (const host of hosts) await dropLargerThan(host, 1450);
    await startCluster(seeds);
    // The cluster state outgrows one TCP segment.
    await takeLocks(h3);

    await h4.start();
    await untilSaid(() => h4.quorate('doctor'));
    await until(async () => (await h4.problems()).includes('MTU black hole'));
    expect((await h4.agent.status()).state).not.toBe('quorate');

    for (const host of hosts) await host.run('ip link set eth0 mtu 1280');
    await untilHealthy(hosts);
  },
);

incident(
  {
    situation: "Other traffic saturates a voter's link for 30 s",
    sources: ['corosync/corosync#389'],
    survives: true,
  },
  async () => {
    const { hosts, h1, h3 } = await newSite(3);
    await startCluster(hosts);

    const listen = 'net.createServer((socket) => socket.resume()).listen(873)';
    await h1.run(`'${process.execPath}' --eval '${listen}' >/dev/null 2>&1 &`);
    await until(async () => (await h1.run('ss -ltn')).includes(':873'));
    await h3.run('tc qdisc add dev eth0 root tbf rate 10mbit burst 32k latency 300ms');
    const upload = `timeout 30 bash -c 'cat /dev/zero >/dev/tcp/${h1.ip}/873'`;
    await expectUndisturbed(hosts, () => h3.run(`for i in $(seq 8); do ${upload} & done; wait`));
    expect(await h3.run('tc -s qdisc show dev eth0')).toMatch(/overlimits [1-9]/);
  },
);

async function dropLargerThan(host: Host, bytes: number): Promise<void> {
  // A virtual interface would otherwise pass on many TCP segments as one packet.
  await host.run('ip link set eth0 gso_max_segs 1');
  await host.drop(`iifname eth0 meta length > ${bytes}`);
}

/** Requests 64 locks, and waits until this host has them all. */
async function takeLocks({ agent }: Host): Promise<void> {
  let count = 0;
  for (let i = 0; i < 64; i++) {
    const { granted, disconnect } = requestLock(agent, `shard.${i}`);
    onTestFinished(disconnect);
    granted.then(
      () => count++,
      () => {},
    );
    // One at a time, so that each change is small.
    await sleep(150);
  }
  await until(
    () => count === 64,
    () => `${agent.name} has 64 locks, not ${count}`,
  );
}
