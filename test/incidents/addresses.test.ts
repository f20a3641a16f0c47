// Which address an agent advertises, when its host has several or they change.
//
// @module-tag hosts

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import { cpuMs } from '../../scripts/bench/usage.ts';
import { describeMachines, type Machine, newMachines } from '../support/machines/index.ts';
import {
  expectUndisturbed,
  newSite,
  startAll,
  startCluster,
  untilHealthy,
} from '../support/site/index.ts';
import { until } from '../support/until.ts';
import { incident } from './incident.ts';

incident(
  {
    situation: 'Hosts also have docker0, and a default route on another network',
    sources: ['hashicorp/consul#1959'],
    survives: true,
  },
  async () => {
    const { hosts } = await newSite(3);
    for (const host of hosts) {
      await host.addDeadEnd('docker0', '172.17.0.1/16');
      await host.addUplink();
    }
    await startAll(hosts);
    await untilHealthy(hosts);
  },
);

incident(
  {
    situation: 'Hosts reboot in turn, and their VPN comes up after the agent',
    sources: ['tailscale/tailscale#7310'],
    survives: true,
  },
  async () => {
    const { hosts, seeds, h2, h3, h4 } = await newSite(4);
    for (const host of hosts) await host.addUplink();
    await startCluster(seeds);
    await h4.start({ role: 'gossip' });
    await untilHealthy(hosts);

    // eth0 stands for the VPN. Two voters that stayed on their uplinks would cost the majority.
    for (const host of [h2, h3, h4]) {
      await host.agent.stop();
      await host.loseAddress();
      await host.start();
      await host.moveTo(host.ip);
      await untilHealthy(hosts);
    }
  },
);

incident(
  {
    situation: 'All hosts start before their VPN, and reach each other on their uplinks',
    sources: ['tailscale/tailscale#7310'],
    fails: 'They stay there, and `status` says',
    message: 'h1 advertises 192.168.0.1, but reaches its seeds from 10.77.0.1 … advertise',
  },
  async ({ untilSaid }) => {
    const { hosts, h1 } = await newSite(3);
    await startCluster(hosts);

    // 10.77.0.0/24 stands for the VPN.
    for (const host of hosts) {
      await host.agent.stop();
      await host.loseAddress();
      await host.run(`ip address add 192.168.0.${host.number}/24 dev eth0
        ip route add default via 192.168.0.254`);
    }
    await startAll(hosts);
    for (const host of hosts) await host.run(`ip address add ${host.ip}/24 dev eth0`);
    await untilSaid(() => h1.problems());

    for (const host of hosts) {
      await host.agent.stop();
      await host.start({ advertise: host.ip });
    }
    await untilHealthy(hosts);
  },
);

incident(
  {
    situation: 'A host is suspended, and wakes up with another address',
    sources: ['hashicorp/memberlist#171', 'kubernetes/minikube#9479'],
    survives: true,
  },
  async () => {
    const { hosts, h1, h3 } = await newSite(3);
    await startCluster(hosts);

    h3.agent.sendSignal('SIGSTOP');
    await until(() => h1.countLogged('member-failed', 'h3') > 0);
    await h3.moveTo('10.77.0.33');
    h3.agent.sendSignal('SIGCONT');
    await untilHealthy(hosts);
  },
);

/** Long enough for the agent to look for another address. */
const DHCP_OUTAGE_MS = 15_000;

incident(
  {
    situation: 'DHCP leaves a host with only docker0, and then gives it another address',
    sources: ['kubernetes/minikube#9479', 'hashicorp/consul#1959'],
    survives: true,
  },
  async () => {
    const { hosts, h3 } = await newSite(3);
    await h3.addDeadEnd('docker0', '172.17.0.1/16');
    await startCluster(hosts);

    await h3.loseAddress();
    await sleep(DHCP_OUTAGE_MS);
    await h3.moveTo('10.77.0.33');
    await untilHealthy(hosts);
  },
);

const COPY = { areCopies: true };

describeMachines(
  'with systemd',
  () => {
    incident(
      {
        situation: "DHCP leaves a host with only a service's floating address",
        sources: ['hashicorp/memberlist#171', 'hashicorp/consul#1959'],
        survives: 'The agent never advertises that address.',
      },
      async () => {
        const machines = await newMachines(3, COPY);
        const [m1, m2] = machines.all as [Machine, Machine];
        const hasAddress = 'ip address show dev eth0 | grep 10.77.0.100';
        await machines.createCluster();
        // Without a delay, m1 would drop the floating address soon after losing its own.
        await m1.run('quorate failover-delay 30s');
        await m1.run('quorate services add vip --address 10.77.0.100/24@eth0');
        await m1.waitFor(hasAddress);
        await m2.run(`echo 'address = "10.77.0.100/24@eth0"' >/etc/quorate/services/vip.toml`);

        await m1.run('ip address delete 10.77.0.1/24 dev eth0');
        await sleep(DHCP_OUTAGE_MS);
        await m1.run(hasAddress);
        await m1.run('ip address add 10.77.0.33/24 dev eth0');
        await m2.waitFor('quorate members --json | grep 10.77.0.33:7946');
        const log = await m1.waitFor('journalctl --unit=quorate | grep address-changed');
        expect(log).not.toContain('10.77.0.100');

        // No host would take over an address that a member advertises.
        await m1.powerOff();
        await m2.waitFor(hasAddress, 120_000);
      },
    );
  },
  COPY,
);

incident(
  {
    situation: "A host's seed is a floating address, which moves to that host",
    sources: ['hashicorp/consul#2461'],
    survives: true,
  },
  async () => {
    const { hosts, seeds, h1, h4 } = await newSite(4);
    await startCluster(seeds);
    await h1.run('ip address add 10.77.0.100/32 dev eth0');
    await h4.start({ role: 'member', join: '10.77.0.100' });
    await untilHealthy(hosts);

    await expectUndisturbed(hosts, async () => {
      await h1.run('ip address delete 10.77.0.100/32 dev eth0');
      await h4.run('ip address add 10.77.0.100/32 dev eth0');
      await sleep(30_000);
    });
  },
);

incident(
  {
    situation: 'IPv6 privacy addresses expire on all hosts at once',
    sources: ['hashicorp/consul#529'],
    survives: true,
  },
  async () => {
    const { hosts } = await newSite(3);
    for (const host of hosts) {
      host.ip = `2001:db8::${host.number}`;
      // They normally last for days.
      await host.run(`cd /proc/sys/net/ipv6/conf/eth0
        echo 2 >use_tempaddr; echo 0 >max_desync_factor
        echo 25 >temp_prefered_lft; echo 50 >temp_valid_lft
        ip address add ${host.ip}/64 dev eth0 mngtmpaddr`);
    }
    for (const host of hosts) {
      await until(async () => /^(?!.*tentative).*temporary/s.test(await host.run('ip -6 address')));
    }
    await startCluster(hosts, { join: hosts.map(({ ip }) => ip).join(',') });

    await expectUndisturbed(hosts, () => sleep(60_000));
  },
);

incident(
  {
    situation: 'A host has 1,000 network interfaces',
    sources: ['acassen/keepalived#2709'],
    survives: 'Its agent uses less than twice the CPU of another.',
  },
  async () => {
    const { hosts, h2, h3 } = await newSite(3);
    await startCluster(hosts);
    await h3.run(`for i in $(seq 500); do
      echo link add a$i up type veth peer name b$i; echo link set b$i up
    done | ip -batch -`);
    await until(async () => (await h3.run('ip -6 address show tentative')) === '');

    const [peerBeforeMs, beforeMs] = [cpuMs([h2.agent.pid]), cpuMs([h3.agent.pid])];
    await expectUndisturbed(hosts, async () => {
      // Monitoring asks both hosts for their status.
      for (let i = 0; i < 4; i++) {
        await Promise.all([h2.agent.status(), h3.agent.status(), sleep(10_000)]);
      }
    });
    const ratio = (cpuMs([h3.agent.pid]) - beforeMs) / (cpuMs([h2.agent.pid]) - peerBeforeMs);
    expect(ratio).toBeLessThan(2);
  },
);
