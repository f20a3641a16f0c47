// What routers and network managers do to a service's address.

import { expect } from 'vitest';
import { describeMachines } from '../support/machines/index.ts';
import { incident } from './incident.ts';
import { WEB_IP, WebCluster } from './web-cluster.ts';

/** A machine's number, in its shell. */
const N = '$(hostname | tr -d m)';
const OWN = `10.77.0.${N}/24`;
const RESTORE_ADDRESS = `ip link set eth0 up; ip address replace ${OWN} dev eth0`;

describeMachines('a router that keeps its neighbors for hours', () => {
  const web = new WebCluster({
    prepare: `ip address add fd77::${N}/64 dev eth0 nodad
      [ ${N} != 4 ] || sysctl net.ipv{4,6}.neigh.eth0.{base_reachable_time,delay_first_probe_time}=14400`,
  });

  incident(
    {
      situation: "A router misses the announcements of a service's IPv4 or IPv6 address",
      sources: ['acassen/keepalived#14', 'acassen/keepalived#160', 'acassen/keepalived#2459'],
      survives: 'They are repeated every ten seconds.',
    },
    async () => {
      web.afterwards('nft flush ruleset', [web.client]);
      for (const ip of [WEB_IP, 'fd77::100']) {
        await web.configure({ ip });
        const [, next] = await web.untilReady();
        await web.client.run(`nft 'add table arp deaf; add table ip6 deaf
          add chain arp deaf input { type filter hook input priority 0; policy drop; }
          add chain ip6 deaf input { type filter hook input priority 0; }
          add rule ip6 deaf input meta l4proto icmpv6 drop'`);
        await next.run(`quorate move web ${next.name} && sleep 5`);
        expect((await web.ask())?.name).toBeUndefined();
        await web.client.run('nft flush ruleset');
        expect((await web.untilServed(0)).name).toBe(next.name);
      }
    },
  );

  incident(
    {
      situation: "The MAC address of a service's host changes, as in a bond",
      sources: ['acassen/keepalived#2298', 'acassen/keepalived#1112'],
      survives: 'Clients follow with the next announcement.',
    },
    async () => {
      // By then, the first announcements are over.
      await web.untilServed();
      await web.expectToStay((holder) =>
        holder.run(`ip link set eth0 address 02:00:00:00:00:99 &&
          arping -U -c 2 -I eth0 ${holder.address}`),
      );
    },
  );
});

describeMachines('a restart of the network', () => {
  const web = new WebCluster({
    packages: ['network-manager', 'ifupdown', 'dnsmasq-base'],
    prepare: `systemctl stop NetworkManager networking; ${RESTORE_ADDRESS}`,
  });

  /** A long restart may cost the lease, so the service doesn't have to stay where it is. */
  const expectToRecoverFrom = async (script: string): Promise<void> => {
    await web.onAll(script);
    await web.untilServed();
    await web.untilReady();
  };

  incident(
    {
      situation: "The interface of a service's address is recreated on all hosts, as a VLAN is",
      sources: ['acassen/keepalived#905', 'acassen/keepalived#2564'],
      survives: "The service restarts, and that doesn't count as a failure.",
    },
    async () => {
      const create = 'ip link add vl0 up link eth0 type macvlan mode bridge';
      await web.client.run('ip address add 192.0.2.4/24 dev eth0');
      await web.onAll(`sysctl net.ipv4.conf.all.arp_ignore=1; ${create}`);
      web.afterwards('ip link delete vl0');
      await web.configure({ ip: '192.0.2.100', device: 'vl0' });
      for (const seconds of [0.3, 0.6, 1, 2]) {
        await expectToRecoverFrom(`ip link delete vl0; sleep ${seconds}; ${create}`);
      }
      const reports = Object.values((await web.report())!.hosts);
      expect(reports.map(({ lastFailure }) => lastFailure)).toEqual([null, null, null]);
    },
  );

  incident(
    {
      situation: 'A firewall drops everything for a second while it reloads, on all hosts',
      sources: ['acassen/keepalived#1769'],
      survives: 'The service stays where it is.',
    },
    async () => {
      await web.expectToStay(() =>
        web.onAll(`nft 'add table inet reload
          add chain inet reload input { type filter hook input priority 0; policy drop; }
          add chain inet reload output { type filter hook output priority 0; policy drop; }'
          sleep 1; nft flush ruleset`),
      );
    },
  );

  incident(
    {
      situation: "ifupdown restarts on all hosts, and removes a service's address",
      sources: ['acassen/keepalived#2378', 'acassen/keepalived#2183'],
      survives: true,
    },
    async () => {
      web.afterwards(`systemctl stop networking; : >/etc/network/interfaces; ${RESTORE_ADDRESS}`);
      await expectToRecoverFrom(`
        printf '%s\\n' 'auto eth0' 'iface eth0 inet static' "address ${OWN}" >/etc/network/interfaces
        ip address delete ${OWN} dev eth0; systemctl start networking`);
      await expectToRecoverFrom('systemctl restart networking');

      // The service's address may come first now, and must not take the host's own with it.
      const [, next] = await web.untilReady();
      await web.expectToMove(next);
      await web.onAll(`ip address show eth0 | grep ${OWN}`);
    },
  );

  incident(
    {
      situation:
        "systemd-networkd restarts on all hosts, with a service's address in the DHCP pool",
      sources: ['acassen/keepalived#836', 'acassen/keepalived#1385', 'systemd/systemd#12050'],
      survives: true,
    },
    async () => {
      const leases = web.hosts.map(({ name, address }) => `--dhcp-host=${name},${address}`);
      await web.client.run(
        `dnsmasq --port=0 --no-ping --dhcp-range=10.77.0.50,10.77.0.150 ${leases.join(' ')}`,
      );
      web.afterwards('kill $(cat /run/dnsmasq.pid)', [web.client]);
      web.afterwards(`systemctl stop systemd-networkd{.socket,}; ${RESTORE_ADDRESS}`);
      await expectToRecoverFrom(`
        printf '%s\\n' [Match] Name=eth0 [Network] DHCP=ipv4 >/etc/systemd/network/eth0.network
        ip -4 address flush dev eth0; systemctl start systemd-networkd`);
      await expectToRecoverFrom('systemctl restart systemd-networkd');
      await expectToRecoverFrom('networkctl reconfigure eth0');
      await web.onAll(`ip address show eth0 dynamic | grep ${OWN}`);
    },
  );

  incident(
    {
      situation:
        "NetworkManager finds a service's address on its interface, or reapplies its settings",
      sources: ['acassen/keepalived#972', 'acassen/keepalived#2528'],
      survives: true,
    },
    async () => {
      web.afterwards(`systemctl stop NetworkManager; ${RESTORE_ADDRESS}`);
      // If it took the address for its own, it would put it back after the service has moved.
      const [holder, next] = await web.untilReady();
      await web.onAll('rm -rf /run/NetworkManager; systemctl start NetworkManager');
      await holder.waitFor('nmcli connection show --active | grep eth0');
      await web.expectToMove(next);
      await web.expectToStay(() => holder.run('nmcli device reapply eth0'));

      await expectToRecoverFrom(`
        nmcli connection add type ethernet con-name lan ifname eth0 ip4 ${OWN} ipv6.method disabled
        nmcli connection up lan`);
      await expectToRecoverFrom('nmcli device reapply eth0; systemctl restart NetworkManager');
    },
  );
});

describeMachines('a changed interface', () => {
  const web = new WebCluster();

  incident(
    {
      situation: "The interface of a service's address has another name on a waiting host",
      sources: ['acassen/keepalived#1036'],
      fails: "That host can't take over. Beforehand, `status` says",
      message: 'the service web cannot run here: there is no network interface eth0',
    },
    async ({ untilSaid }) => {
      const [holder, waiting] = await web.untilReady();
      const rename = (from: string, to: string): Promise<string> =>
        waiting.run(`ip link set ${from} down && ip link set ${from} name ${to} up`);
      await rename('eth0', 'ens3');
      await untilSaid(() => holder.run('quorate status || true'));

      await rename('ens3', 'eth0');
      await web.untilReady();
      await web.expectToMove(waiting);
    },
  );

  incident(
    {
      situation: "The interface of a service's address becomes a port of a bridge",
      sources: ['openshift/baremetal-runtimecfg#213'],
      survives: 'The service can still move away and back.',
    },
    async () => {
      const [holder, next] = await web.untilReady();
      web.afterwards(`ip link delete br0; ${RESTORE_ADDRESS}`, [holder]);
      await web.expectToStay(() =>
        holder.run(`set -e
          ip link add br0 up type bridge; ip link set eth0 master br0
          ip address add ${OWN} dev br0; ip address delete ${OWN} dev eth0`),
      );
      await web.expectToMove(next);
      await web.expectToMove(holder);
    },
  );
});

describeMachines('a cloud', () => {
  const web = new WebCluster();

  incident(
    {
      situation: "A cloud's network doesn't deliver to a service's address",
      sources: ['acassen/keepalived#2145'],
      fails:
        "Clients can't reach it, and `status` doesn't notice. On a waiting host, `doctor` says",
      message:
        '10.77.0.100 of the service web does not answer … in a cloud, the provider has to route it',
    },
    async ({ untilSaid }) => {
      const [, waiting] = await web.untilReady();
      await waiting.waitFor(`quorate doctor | grep '^ok.*web answers'`);
      await web.onAll(`nft 'add table cloud
        add chain cloud input { type filter hook input priority 0; }
        add rule cloud input iifname eth0 ip daddr ${WEB_IP} drop'`);
      expect(await web.ask()).toBeUndefined();
      await untilSaid(() => waiting.run('quorate doctor || true'));
    },
  );
});
