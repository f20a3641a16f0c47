// A machine that shuts down interrupts its jobs. It used to wait for half of their grace, long
// after sshd had gone.
//
// @module-tag slow

import { expect, test } from 'vitest';
import { describeMachines, newMachines } from '../support/machines/index.ts';

const COPY = { areCopies: true };
/** Like cron's, this unit leaves its processes running when it stops. */
const LIKE_CRON = '--property=KillMode=process sh -c \'"$@" & wait\' sh';
/** Like a program that uses the library, this unit waits for its job, and stops before the agent. */
const AFTER_AGENT =
  "--property=After=quorate.service --property=TimeoutStopSec=1h --property='ExecStop=tail --follow --pid=$MAINPID /dev/null'";

describeMachines(
  'a reboot',
  () => {
    test('interrupts jobs, however they were started', { timeout: 300_000 }, async () => {
      const host = (await newMachines(1, COPY)).all[0]!;
      const job = (name: string, prelude = ':'): string =>
        `quorate run --lock ${name} --every 24h --grace 1h -- sh -c '${prelude}; touch /tmp/${name}; sleep 1d'`;
      await host.run(`printf '%s\\n' 'max-voters = 1' 'profile = "wan"' >>/etc/quorate/quorate.toml
        systemctl enable --now quorate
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
