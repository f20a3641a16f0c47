// No process of a service outlives its lease, however it was started and whatever else fails on the
// host.

import { beforeAll, describe, expect, test } from 'vitest';
import {
  describeMachines,
  type MachinesOptions,
  sharedMachines,
} from '../support/machines/index.ts';
import { ServiceRuns } from '../support/machines/service-runs.ts';
import { until } from '../support/until.ts';

/** Ways in which a command might try to escape the service's cgroup or session. */
const ESCAPES: Readonly<Record<string, (program: string) => string>> = {
  su: (program) => `exec su - app -c '${program}'`,
  sudo: (program) => `exec sudo -i -u app ${program}`,
  runuser: (program) => `exec runuser -l app -c '${program}'`,
  fork: (program) => `${program} & sleep infinity`,
  podman: (program) => `podman --version; exec su - app -c '${program}'`,
  daemon: (program) => `(setsid ${program} &) ; sleep infinity`,
  screen: (program) => `screen -dm ${program}; sleep infinity`,
  cgroup: (program) =>
    `mkdir -p /sys/fs/cgroup/other; sh -c 'echo $$ >/sys/fs/cgroup/other/cgroup.procs; exec ${program}' & sleep infinity`,
};

for (const suite of ['bookworm', 'trixie'] as const satisfies readonly MachinesOptions['suite'][]) {
  const options = { suite, packages: ['libpam-systemd', 'screen', 'sudo'] };
  describeMachines(
    `on Debian ${suite}`,
    () => {
      const machines = sharedMachines(1, options);
      const host = machines.all[0]!;
      let runs: ServiceRuns;

      beforeAll(async () => {
        runs = new ServiceRuns(machines);
        await host.run(`useradd --create-home app; chmod 777 /mnt/share/runs
          echo 'max-voters = 1' >>/etc/quorate/quorate.toml; systemctl enable --now quorate; quorate wait quorate`);
      }, 600_000);

      test('a service ends with its lease, however its processes were started', async () => {
        const names: string[] = [];
        const program = (name: string): string => {
          names.push(name);
          return `/mnt/share/record ${name}`;
        };
        const files = [
          ...Object.entries(ESCAPES).map(([name, start]) =>
            file(`run-${name}`, 'run', start(program(`run-${name}`))),
          ),
          ...Object.entries(ESCAPES).flatMap(([name, start]) => {
            const script = `/usr/local/bin/unit-${name}`;
            return [
              write(script, `#!/bin/sh\n${start(program(`unit-${name}`))}`),
              `chmod 755 ${script}`,
              write(`/etc/systemd/system/unit-${name}.service`, `[Service]\nExecStart=${script}`),
              file(`unit-${name}`, 'unit', `unit-${name}.service`),
            ];
          }),
        ];

        await host.run(files.join('\n'));
        for (const name of names) await runs.waitForStart(name);
        await host.run('systemctl kill --signal=STOP quorate quorate-services');
        const stoppedAtMs = Date.now();
        await until(
          () => names.every((name) => runs.holderOf(name) === null),
          'all have ended',
          60_000,
        );

        // T_lease plus T_stop under the lan profile, with half a second of slack for a busy
        // machine.
        const late = names.filter((name) => runs.of(name).at(-1)!.lastAtMs > stoppedAtMs + 4500);
        expect(late).toEqual([]);

        await host.run(
          'systemctl kill --signal=CONT quorate quorate-services; rm /etc/quorate/services/*',
        );
        await until(
          () => names.every((name) => runs.holderOf(name) === null),
          'all have ended',
          60_000,
        );
        for (const name of names) runs.forget(name);
      }, 300_000);

      // The unit once had CAP_SYS_ADMIN, for a helper that created a PID namespace. An
      // ExecStartPre= script inherited it, and could mount its user's file over one of the host's.
      test.each([
        ['user', 'User=app'],
        ['dynamic', 'DynamicUser=yes\nReadWritePaths=/mnt/share'],
        [
          'sandbox',
          'User=app\nCapabilityBoundingSet=\nRestrictNamespaces=yes\nSystemCallFilter=@system-service\nPrivateTmp=yes',
        ],
      ])(
        'no command in the unit of a `run` service has a capability: %s',
        async (name, settings) => {
          const steps = [
            'ExecCondition',
            'ExecStartPre',
            'ExecStartPost',
            'ExecReload',
            'ExecStop',
            'ExecStopPost',
          ];
          const unit = `quorate-service@${name}.service`;
          const results = `/mnt/share/capabilities-${name}`;

          // Not CapInh: systemd 257 leaves bits there in any unit with DynamicUser=. They grant
          // nothing, because that option implies NoNewPrivileges=.
          const report = `#!/bin/sh\ngrep -E '^Cap(Prm|Eff|Amb)' /proc/self/status | cut -f2 | sort -u >${results}/$1`;
          const dropIn = [
            '[Service]',
            settings,
            ...steps.map((step) => `${step}=/usr/local/bin/report ${step}`),
          ];
          await host.run(`mkdir -m 777 ${results}; mkdir -p /etc/systemd/system/${unit}.d
          ${write('/usr/local/bin/report', report)}\nchmod 755 /usr/local/bin/report
          ${write(`/etc/systemd/system/${unit}.d/override.conf`, dropIn.join('\n'))}
          ${file(name, 'run', '/usr/local/bin/report run; exec sleep infinity')}`);
          await host.waitFor(`[ -s ${results}/run ] && systemctl is-active ${unit}`);

          await host.run(`systemctl reload ${unit}; rm /etc/quorate/services/${name}.toml`);
          await host.waitFor(`[ -s ${results}/ExecStopPost ]`);
          const found = await host.run(`cd ${results}; grep . *`);
          const none = [...steps, 'run'].map((step) => `${step}:0000000000000000`);
          expect(found.trim().split('\n').sort()).toEqual(none.sort());
        },
      );

      test('a planned stop sends TERM to every process of a command, and waits for them', async () => {
        const worker = `#!/bin/sh\ntrap 'sleep 0.3; touch /run/worker-done; exit' TERM\ntouch /run/worker-ready\nsleep infinity & wait`;
        await host.run(`${write('/usr/local/bin/worker', worker)}\nchmod 755 /usr/local/bin/worker
          ${file('polite', 'run', '/usr/local/bin/worker & sleep infinity')}`);
        await host.waitFor('[ -e /run/worker-ready ]');
        await host.run('rm /etc/quorate/services/polite.toml');
        await host.waitFor('[ -e /run/worker-done ]');
      });

      describe('a service that runs when', () => {
        test.each([
          ['its lease unit is stopped by hand', 'systemctl stop quorate-lease@web'],
          ['its lease unit is killed', 'systemctl kill --signal=KILL quorate-lease@web'],
          [
            'the child of its lease unit is killed',
            'pkill -KILL -P "$(systemctl show -P MainPID quorate-lease@web)"',
          ],
        ])('%s is started again, with a new lease', async (_title, fail) => {
          await host.run(file('web', 'run', 'exec /mnt/share/record web'));
          await runs.waitForStart('web');
          const failedAtMs = Date.now();
          await host.run(fail);
          await runs.waitForStart('web', failedAtMs);
          expect(runs.overlaps()).toEqual([]);
        });
      });

      test.each([
        ['unit', 'later.service', 'later.service'],
        ['run', 'exec /usr/local/bin/later', 'quorate-service@later.service'],
      ])(
        'after an upgrade of pam_systemd, a running `%s` service cannot leave its cgroup with `su -` either',
        async (key, value, unit) => {
          const script = `#!/bin/sh\nuntil [ -e /run/upgraded ]; do sleep 0.1; done\nexec su - app -c '/mnt/share/record later'`;
          await host.run(`${write('/usr/local/bin/later', script)}\nchmod 755 /usr/local/bin/later
          ${write('/etc/systemd/system/later.service', '[Service]\nExecStart=/usr/local/bin/later')}
          ${file('later', key, value)}
          until systemctl --quiet is-active ${unit}; do sleep 0.1; done
          module=$(ls /usr/lib/*/security/pam_systemd.so); cp $module $module.new; mv $module.new $module
          until grep -q pam_systemd /proc/$(systemctl show -P MainPID ${unit})/mountinfo; do sleep 0.1; done; touch /run/upgraded`);
          await runs.waitForStart('later');
          expect(await host.run('systemctl list-units --no-legend "session-*.scope"')).toBe('');
          await host.run('rm /etc/quorate/services/later.toml /run/upgraded');
          await until(() => runs.holderOf('later') === null, 'it has ended');
        },
      );

      // systemd 257 used to start the unit's commands in the service's frozen cgroup and wait for
      // them, which left PID 1 unresponsive.
      test('systemd answers while a unit with ExecStopPost= is killed', async () => {
        const unit = '[Service]\nExecStart=/mnt/share/record db\nExecStopPost=/bin/true';
        await host.run(
          `${write('/etc/systemd/system/db.service', unit)}\n${file('db', 'unit', 'db.service')}`,
        );
        await runs.waitForStart('db');
        await host.run(`rm /etc/quorate/services/db.toml
          while [ "$(timeout 2 systemctl is-active db || echo "exit code $?")" = active ]; do :; done
          until [ "$(timeout 2 systemctl is-active db)" = inactive ] || systemctl is-failed db; do timeout 2 systemctl show db >/dev/null; done`);
        await until(() => runs.holderOf('db') === null, 'it has ended');
      });

      test('nothing is left when quorate is removed while its supervisor is killed again and again', async () => {
        await host.run(file('last', 'run', `exec su - app -c '/mnt/share/record last'`));
        await runs.waitForStart('last');
        await host.run(`(while sleep 0.05; do systemctl kill --signal=KILL quorate-services 2>/dev/null; done) & killer=$!
          dpkg --remove quorate; kill $killer`);
        await until(() => runs.holderOf('last') === null, 'it has ended', 30_000);
        expect(
          await host.run(
            'systemctl list-units --state=active,activating,deactivating --no-legend "quorate*"',
          ),
        ).toBe('');
      });
    },
    options,
  );
}

const write = (path: string, text: string): string => `cat >${path} <<'END'\n${text}\nEND`;
const file = (name: string, key: string, value: string): string =>
  write(`/etc/quorate/services/${name}.toml`, `${key} = ${JSON.stringify(value)}\ngrace = "1s"`);
