// A killed service leaves sockets behind, and the kernel keeps retransmitting their data for
// minutes. The kernel fence must go on dropping it, even if the service returns to the same host.
//
// @module-tag slow

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { describeMachines, type Machine, newMachines } from '../support/machines/index.ts';

const COPY = { areCopies: true };

const SERVER = `require('node:net').createServer((socket) => socket.on('error', () => {})
  .on('data', (data) => require('node:fs').appendFileSync('/mnt/share/received', data))).listen(7000)`;
const WRITER = `until exec >/dev/tcp/10.77.0.3/7000; do sleep 0.1; done
  while echo "$QUORATE_TOKEN $QUORATE_NODE $1"; do sleep 0.1; done`;
/** The first writer runs where a container would: in a scope of the nested slice. */
const SERVICE = `systemd-run --scope --slice=quorate-writer-containers.slice bash /mnt/share/writer container &
  exec bash /mnt/share/writer unit`;

const ORPHANED_SOCKETS = 'ss --no-header --tcp state fin-wait-1 dport 7000 | wc --lines';
const DROPPED_RETRANSMISSIONS = `nstat -asz TcpExtTCPRetransFail | awk '/^Tcp/ { print $2 }'`;

describeMachines(
  'a service that returns to a host that was cut off',
  () => {
    test("doesn't let out the writes of its earlier run", { timeout: 300_000 }, async ({
      skip,
    }) => {
      const machines = await newMachines(3, COPY);
      const [m1, m2, database] = machines.all as [Machine, Machine, Machine];
      const files = { 'server.cjs': SERVER, writer: WRITER, service: SERVICE };
      for (const [name, text] of Object.entries(files)) {
        writeFileSync(join(machines.share, name), text);
      }
      const addService = `printf '%s\\n' 'run = "exec bash /mnt/share/service"' 'grace = "1s"' >/etc/quorate/services/writer.toml`;
      const untilWriting = async ({ name }: Machine): Promise<void> => {
        for (const writer of ['unit', 'container']) {
          await database.waitFor(`tail /mnt/share/received | grep '${name} ${writer}'`);
        }
      };

      await machines.createCluster();
      await database.run('systemd-run /usr/lib/quorate/node /mnt/share/server.cjs');
      await m1.run(addService);
      await untilWriting(m1);

      const report = await m1.waitFor(
        'curl --silent --unix-socket /run/quorate/quorate.sock http://q/v1/services | grep kernelFence',
      );
      const { reason } = JSON.parse(report).kernelFence;
      if (reason.startsWith('the kernel refuses')) skip(`the kernel fence (${reason})`);
      await m2.run(addService);
      // The service can only return to m1 if the leader hears it, and the database host won't.
      await m2.waitFor('quorate status -q --leader || ! quorate move leader m2');

      const reconnectDatabase = await machines.net.dropOneWay([1], [3]);
      const reconnectCluster = await machines.net.dropOneWay([1], [2]);
      await untilWriting(m2);
      await reconnectCluster();
      await m2.waitFor('quorate move writer m1');
      await m1.waitFor('systemctl is-active quorate-service@writer');
      expect(Number(await m1.run(ORPHANED_SOCKETS))).toBeGreaterThanOrEqual(2);
      await reconnectDatabase();

      // Wait until both old sockets have tried again, with or without success.
      const dropped = Number(await m1.run(DROPPED_RETRANSMISSIONS));
      await m1.waitFor(
        `(( $(${DROPPED_RETRANSMISSIONS}) >= ${dropped + 2} || $(${ORPHANED_SOCKETS}) == 0 ))`,
        150_000,
      );
      await untilWriting(m1);
      const lines = readFileSync(join(machines.share, 'received'), 'utf8').trim().split('\n');
      const tokens = lines
        .map((line) => Number.parseInt(line, 10))
        .filter((token, i, all) => token !== all[i - 1]);
      expect(tokens).toEqual(tokens.toSorted((a, b) => a - b));
    });
  },
  COPY,
);
