// How neighbors learn that a host has taken over a service's IPv6 address.
//
// @module-tag slow
// @module-tag ipv6

import { expect, test } from 'vitest';
import { describeMachines, type Machine, newMachines } from '../support/machines/index.ts';

const COPY = { areCopies: true };

/** An advertisement has 72 bytes, so this drops only the first two. */
const LOSE_ANNOUNCEMENTS = `nft 'add table ip6 loss
  add chain ip6 loss input { type filter hook input priority 0; }
  add rule ip6 loss input icmpv6 type nd-neighbor-advert quota until 150 bytes counter drop'`;

describeMachines(
  'an IPv6 address',
  () => {
    test.each([
      ['host', 0],
      ['router', 1],
    ])('is announced again by a %s, for a neighbor that missed it', async (kind, forwarding) => {
      const [host, neighbor] = (await newMachines(2, COPY)).all as [Machine, Machine];
      // The neighbor still has the previous holder's MAC address, and has no reason to ask again.
      await neighbor.run(`set -e
        ip address add fd77::2/64 dev eth0 nodad
        ip neighbor add fd77::100 dev eth0 lladdr 02:00:00:00:00:01 nud stale
        ${LOSE_ANNOUNCEMENTS}`);
      await host.run(`set -e
        printf '%s\\n' 'max-voters = 1' 'profile = "wan"' >>/etc/quorate/quorate.toml
        systemctl enable --now quorate
        echo ${forwarding} >/proc/sys/net/ipv6/conf/eth0/forwarding
        ip address add fd77::1/64 dev eth0 nodad
        echo 'address = "fd77::100/64@eth0"' >/etc/quorate/services/six.toml`);

      const mac = await host.run('cat /sys/class/net/eth0/address');
      const entry = await neighbor.waitFor(`ip neighbor show fd77::100 | grep ${mac}`);
      expect(entry.includes('router')).toBe(kind === 'router');
      expect(await neighbor.run('nft list table ip6 loss')).toContain('counter packets 2 ');
    });
  },
  COPY,
);
