// A machine that shuts down lets short work finish, and interrupts long jobs. It once waited for
// half of their grace, long after sshd had gone. The fix for that aborted even work that needed
// only another second.
//
// @module-tag slow

import { copyFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { describeMachines, newMachines } from '../support/machines/index.ts';
import { root } from '../support/root.ts';

const COPY = { areCopies: true };
/** Like cron's, this unit leaves its processes running when it stops. */
const LIKE_CRON = '--property=KillMode=process sh -c \'"$@" & wait\' sh';
/** Like a program that uses the library, this unit waits for its job, and stops before the agent. */
const AFTER_AGENT =
  "--property=After=quorate.service --property=TimeoutStopSec=1h --property='ExecStop=tail --follow --pid=$MAINPID /dev/null'";
const START_AGENT = `printf '%s\\n' 'max-voters = 1' 'profile = "wan"' >>/etc/quorate/quorate.toml
  systemctl enable --now quorate`;

/**
 * Runs a job that ends a second after /run/stopping appears, and a request that ends a second
 * later, when the agent has turned from the jobs to the other work. Both record how they fared.
 */
const SHORT_WORK = `
const { existsSync, writeFileSync } = require('node:fs');
const { setTimeout } = require('node:timers/promises');
async function work(name, ms) {
  writeFileSync('/tmp/' + name, '');
  while (!existsSync('/run/stopping')) await setTimeout(50);
  await setTimeout(ms);
}
const record = (name, result) => writeFileSync('/root/' + name, result);
(async () => {
  const cluster = await require('./quorate.cjs').connect();
  const options = { graceMs: 3600000 };
  cluster.schedule('mails', 1000, async ({ signal }) => {
    await work('mails', 1000);
    record('mails', signal.aborted ? 'aborted' : 'finished');
  }, options);
  const payment = cluster.locks.request('payment', options, async ({ signal }) => {
    await work('payment', 2000);
    // The machine may be off soon after the release, so we record the result before it.
    record('payment', signal.aborted ? 'aborted' : 'finished');
  });
  payment.catch((error) => record('payment', error.code));
})();`;

describeMachines(
  'a reboot',
  () => {
    test('lets short work finish', { timeout: 300_000 }, async () => {
      const machines = await newMachines(1, COPY);
      const host = machines.all[0]!;
      copyFileSync(join(root, 'dist/index.cjs'), join(machines.share, 'quorate.cjs'));
      writeFileSync(join(machines.share, 'work.cjs'), SHORT_WORK);
      const backup =
        'touch /tmp/backup; until [ -e /run/stopping ]; do sleep 0.05; done; sleep 1; printf finished >/root/backup';
      await host.run(`${START_AGENT}
        systemd-run --remain-after-exit --property='ExecStop=touch /run/stopping' true
        systemd-run ${LIKE_CRON} quorate run --lock backup --every 24h --grace 1h -- sh -c '${backup}'
        systemd-run ${LIKE_CRON} /usr/lib/quorate/node /mnt/share/work.cjs`);
      await host.waitFor('cd /tmp && ls backup mails payment');

      await host.shutDown(120_000);
      await host.boot();

      for (const name of ['backup', 'mails', 'payment']) {
        expect.soft(await host.run(`cat /root/${name} || true`), name).toBe('finished');
      }
    });

    test('interrupts long jobs, however they were started', { timeout: 300_000 }, async () => {
      const host = (await newMachines(1, COPY)).all[0]!;
      const job = (name: string, prelude = ':'): string =>
        `quorate run --lock ${name} --every 24h --grace 1h -- sh -c '${prelude}; touch /tmp/${name}; sleep 1d'`;
      await host.run(`${START_AGENT}
        systemd-run ${LIKE_CRON} ${job('cron')}
        systemd-run ${LIKE_CRON} ${job('stubborn', 'trap "" TERM')}
        systemd-run ${job('timer', 'trap "exit 0" TERM')}
        systemd-run ${AFTER_AGENT} ${job('program')}`);
      await host.waitFor('cd /tmp && ls cron stubborn timer program');

      await host.shutDown(120_000);
      await host.boot();

      for (const name of ['cron', 'stubborn', 'timer', 'program']) {
        const problem = await host.waitFor(
          `quorate status --json | grep -o '${name} failed on[^"]*'`,
        );
        expect(problem).toContain('interrupted');
      }
    });
  },
  COPY,
);
