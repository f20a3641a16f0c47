// Looks for leaks in every process that runs for years: the agent, the service supervisor,
// `quorate run` and a library program. One round of chores fills their caches and histories. After
// a second round, they must have no more objects of any kind, and no more open files.

import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { countObjects } from '../support/heap.ts';
import { describeMachines, type Machine, newMachines } from '../support/machines/index.ts';
import { bundleChild } from '../support/programs/child.ts';

const COPY = { areCopies: true };
const UNITS = ['program', 'run', 'quorate-services', 'quorate'];
const REPEATS = 50;
/** Allows for whatever is in flight, but not for one object each time that a chore is done. */
const GROWTH_MAX = 0.8 * REPEATS;
/** These have a limit, but take more than one round to reach it. */
const BOUNDED_FIELDS = [
  'EventLog.#events',
  'AckTracker.#sentHeartbeats',
  'Backoff.#attempts',
  'SelfCheck.#rounds',
];
/** A timer keeps each run of a service in memory for a minute, which could hide a leak. */
const LINGER_MS = 61_000;

/** The agent's sandbox can only write to its own directories. */
const SNAPSHOT_FLAGS = '--heapsnapshot-signal=SIGPWR --diagnostic-dir=/run/quorate';

/** A snapshot blocks its process, so it takes a long lease to survive one. */
const CONFIGURE = `sed -i 's|^exec $node|& ${SNAPSHOT_FLAGS}|' /usr/bin/quorate
cat >>/etc/quorate/quorate.toml <<END
profile = "wan"
hook = [{ event = "member-updated", command = "true 0" }, { event = "alert", command = "true" }]
tags = { checked = { value = "1", check = "true 0", check-every = "1s" } }
END`;

const START_WORK = `ln -s /bin/sleep /bin/web; ln -s /bin/sleep /bin/worker
cat >/etc/quorate/services/web.toml <<END
run = "exec web infinity"
address = "10.77.0.100/24@eth0"
check = "true"
check-every = "1s"
END
systemd-run --unit=run quorate run --lock worker -- worker infinity`;

const API = 'curl -sS --unix-socket /run/quorate/quorate.sock';

const restart = (name: string): string => `
${API} -f agent/v1/locks/state --json '{"name": "${name}", "state": "stopped", "by": "test"}'
while pgrep -x ${name}; do sleep 0.1; done
${API} -f agent/v1/locks/state --json '{"name": "${name}", "state": "started", "by": "test"}'
until pgrep -x ${name}; do sleep 0.1; done`;

/** Shell commands for m1. `$n` is a new number each time. */
const CHORES = [
  restart('web'),
  restart('worker'),
  'curl -fsS localhost:8080',
  `${API} agent/{metrics,v1/{status,cluster,overview,locks,locks/$n,members/$n},at/m2/v1/status}`,
  'sed -i -E "s/true [0-9]+/true $n/" /etc/quorate/quorate.toml; systemctl reload quorate; sleep 1',
  'echo junk >/dev/tcp/10.77.0.1/7946; echo junk >/dev/udp/10.77.0.1/7946',
];

describeMachines(
  'processes that run for years',
  () => {
    test('keep nothing of the work that they have finished', { timeout: 900_000 }, async () => {
      const machines = await newMachines(3, COPY);
      const m1 = machines.all[0]!;
      for (const host of machines.all) await host.run(CONFIGURE);
      await machines.createCluster();
      await m1.run(START_WORK);
      await bundleChild('chores', machines.share);
      await m1.run(
        `systemd-run --unit=program /usr/lib/quorate/node ${SNAPSHOT_FLAGS} /mnt/share/chores.mjs`,
      );
      await m1.waitFor('pgrep -x web && pgrep -x worker && curl -f localhost:8080');

      // Look them up only once, so that a crash can't pass for a clean heap.
      const pids = await Promise.all(
        UNITS.map((unit) => m1.run(`systemctl show --value -p MainPID ${unit}`).then(Number)),
      );

      await doChores(m1, 0);
      // The first garbage collection leaves whatever has a finalizer.
      await inventoryOf(m1, pids);
      const before = await inventoryOf(m1, pids);
      await doChores(m1, REPEATS);

      const findGrowth = async () =>
        [...(await inventoryOf(m1, pids))]
          .map(([kind, count]) => ({ kind, by: count - (before.get(kind) ?? 0) }))
          .filter(({ by }) => by > GROWTH_MAX);
      // A snapshot may catch a health check in progress, but a leak is in every one.
      await expect.poll(findGrowth, { timeout: 90_000 }).toEqual([]);
    });
  },
  COPY,
);

async function doChores(host: Machine, doneCount: number): Promise<void> {
  const numbers = `{${doneCount + 1}..${doneCount + REPEATS}}`;
  await Promise.all(
    CHORES.map((chore) => host.run(`set -e; for n in ${numbers}; do ${chore}; done`)),
  );
  await sleep(LINGER_MS);
}

/** What the main process of each unit has, with keys such as `run: Socket`. */
async function inventoryOf(host: Machine, pids: readonly number[]): Promise<Map<string, number>> {
  const file = '/run/quorate/*.heapsnapshot';
  const inventory = new Map<string, number>();
  for (const [i, pid] of pids.entries()) {
    await host.run(`kill -PWR ${pid}`);
    await host.waitFor(`test -s ${file} && ! ls -l /proc/${pid}/fd | grep heapsnapshot`);
    const counts = countObjects(await host.run(`cat ${file} && rm ${file}`), BOUNDED_FIELDS)
      .set('open files', Number(await host.run(`ls /proc/${pid}/fd | wc -l`)))
      .set('child processes', Number(await host.run(`wc -w </proc/${pid}/task/${pid}/children`)));
    for (const [kind, count] of counts) inventory.set(`${UNITS[i]}: ${kind}`, count);
  }
  return inventory;
}
