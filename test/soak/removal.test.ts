// A host loses a service's file, or all of quorate, while another host runs the service. Whatever
// would start the service's unit there must not get to do so, not even after a reboot.

import { beforeAll, expect, test } from 'vitest';
import { describeMachines, type Machine, sharedMachines } from '../support/machines/index.ts';
import { writeFile } from '../support/machines/pages.ts';

const UNITS = '/etc/systemd/system';
const IDLE = '[Service]\nExecStart=sleep infinity\n';
const AT_BOOT = '[Install]\nWantedBy=multi-user.target\n';

/** The files that start each unit, apart from PostgreSQL's. Their units are enabled. */
const STARTERS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  timed: { [`${UNITS}/timed.timer`]: `[Timer]\nOnActiveSec=0\nAccuracySec=1ms\n${AT_BOOT}` },
  watched: { [`${UNITS}/watched.path`]: `[Path]\nPathChanged=/etc/watched\n${AT_BOOT}` },
  bound: { [`${UNITS}/binder.service`]: `[Unit]\nBindsTo=bound.service\n${IDLE}${AT_BOOT}` },
  fallback: {
    [`${UNITS}/failing.service`]: `[Unit]\nOnFailure=fallback.service\n[Service]\nExecStart=false\n${AT_BOOT}`,
  },
  // systemd doesn't load report.service before cron starts it.
  needed: {
    [`${UNITS}/report.service`]: '[Unit]\nRequires=needed.service\n[Service]\nExecStart=true\n',
    '/etc/cron.d/report': '@reboot root systemctl start report\n',
  },
  scripted: { '/etc/cron.d/scripted': '@reboot root systemctl start scripted\n' },
};
/** Debian's postgresql.service starts this unit, even while the unit itself is disabled. */
const POSTGRES = 'postgresql@15-main';
const STARTED_BY_OTHERS = [POSTGRES, ...Object.keys(STARTERS)];
const ALL = [...STARTED_BY_OTHERS, 'ordinary'];

const serviceNameOf = (unit: string): string => (unit === POSTGRES ? 'db' : unit);

async function activeUnitsOn(machine: Machine): Promise<string[]> {
  const states = await machine.run(`systemctl is-active ${ALL.join(' ')} || true`);
  return ALL.filter((_, i) => states.split('\n')[i] !== 'inactive');
}

/** Reboots, and waits until every starter has had its turn. */
async function reboot(machine: Machine): Promise<void> {
  await machine.shutDown(60_000);
  await machine.boot();
  await machine.run('touch /etc/watched; systemctl start scripted report');
  await machine.waitFor(`systemctl is-failed failing &&
    [ -n "$(systemctl show --value --property=LastTriggerUSec timed.timer)" ] &&
    [ -z "$(systemctl list-jobs --no-legend)" ]`);
}

describeMachines('a host that no longer takes part in a service', () => {
  const machines = sharedMachines(3, { packages: ['postgresql'] });
  const [holder, m2, m3] = machines.all as [Machine, Machine, Machine];

  /** Gives the machine every service's file, and waits until the units are bound to leases. */
  async function addServicesTo(machine: Machine): Promise<void> {
    for (const unit of ALL) {
      const path = `/etc/quorate/services/${serviceNameOf(unit)}.toml`;
      await writeFile(machine, path, `unit = "${unit}.service"\n`);
    }
    for (const unit of ALL) {
      await machine.waitFor(`systemctl show --property=BindsTo ${unit} | grep lease`);
    }
  }

  beforeAll(async () => {
    for (const machine of machines.all) {
      await writeFile(machine, `${UNITS}/ordinary.service`, IDLE + AT_BOOT);
      await machine.run('systemctl enable ordinary');
      for (const [unit, files] of Object.entries(STARTERS)) {
        await writeFile(machine, `${UNITS}/${unit}.service`, IDLE);
        for (const [path, text] of Object.entries(files)) {
          await writeFile(machine, path, text);
          if (text.includes(AT_BOOT)) await machine.run(`systemctl enable ${path}`);
        }
      }
    }
    await machines.createCluster();
    await addServicesTo(holder);
    for (const unit of ALL) await holder.waitFor(`systemctl is-active ${unit}`);
    await addServicesTo(m2);
    await addServicesTo(m3);
  });

  test('runs nothing after its service files are deleted', async () => {
    await m2.run('rm /etc/quorate/services/*.toml');
    await m2.waitFor('! systemctl is-active quorate-services');
    await reboot(m2);
    expect(await activeUnitsOn(m2)).toEqual([]);
    // The units that stay blocked must not keep starting the supervisor.
    expect(await m2.run('systemctl is-active quorate-services.path')).toBe('active\n');
    await m2.run('quorate wait can-lose=1');
  });

  test.each(['remove', 'purge'])('runs nothing after `dpkg --%s`', async (action) => {
    // The first time, this is an upgrade. The second time, it is a reinstallation.
    await m3.run('dpkg --install /mnt/quorate.deb && systemctl enable --now quorate');
    await addServicesTo(m3);

    const said = await m3.run(`dpkg --${action} quorate 2>&1`);
    await reboot(m3);
    expect(await activeUnitsOn(m3)).toEqual([]);
    for (const unit of STARTED_BY_OTHERS) expect(said).toContain(`${unit}.service stays blocked`);
    expect(said).toContain('ordinary.service is stopped, and does not start at boot');
    expect(await activeUnitsOn(holder)).toEqual(ALL);
  });

  test('says how to get a blocked unit back, and frees an ordinary one', async () => {
    const status = await m3.run(`systemctl status --full ${POSTGRES} || true`);
    const [, command] = /To run it on this host without quorate: (.*)/.exec(status)!;
    await m3.run(`${command}; systemctl start ordinary`);
    expect(await activeUnitsOn(m3)).toEqual([POSTGRES, 'ordinary']);
    await m3.run(`systemctl stop ${POSTGRES} ordinary`);
  });

  test('can run the services again once their files are back', async () => {
    await addServicesTo(m2);
    await holder.run('quorate drain --yes m1');
    for (const unit of ALL) await m2.waitFor(`systemctl is-active ${unit}`);
  });

  // The wrong file used to leave a blocker under the alias, which also applied to the real unit.
  test('runs a service whose file named an alias at first', async () => {
    await writeFile(m2, '/lib/systemd/system/real.service', IDLE);
    await writeFile(m2, '/etc/cron.d/real', '@reboot root systemctl start real\n');
    await m2.run('ln -s real.service /lib/systemd/system/alias.service; systemctl daemon-reload');
    await writeFile(m2, '/etc/quorate/services/renamed.toml', 'unit = "alias.service"\n');
    await m2.waitFor(`test -e ${UNITS}/alias.service.d/zz-quorate.conf`);

    await writeFile(m2, '/etc/quorate/services/renamed.toml', 'unit = "real.service"\n');
    await m2.waitFor('systemctl is-active real');
  });

  test('keeps a unit blocked that an upgrade has renamed', async () => {
    await m2.run(`cd ${UNITS}; mv ordinary.service modern.service
      echo Alias=ordinary.service >>modern.service; systemctl enable modern
      echo '@reboot root systemctl start modern' >/etc/cron.d/modern
      rm /etc/quorate/services/ordinary.toml`);
    await m2.waitFor(`! test -e ${UNITS}/ordinary.service.d/zz-quorate.conf`);
    await m2.run('systemctl daemon-reload; systemctl stop modern; systemctl start modern');
    expect(await m2.run('systemctl is-active modern || true')).toBe('inactive\n');
  });

  test('is told by `quorate services remove` that a unit stays blocked, and why', async () => {
    const said = await m2.run('quorate services remove db 2>&1');
    expect(said).toContain('this would start it here: postgresql.service');
    expect(said).toContain(`rm ${UNITS}/${POSTGRES}.service.d/zz-quorate-blocked.conf`);
  });
});
