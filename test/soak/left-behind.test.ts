// What a move leaves behind on the old host, with the real systemd.

import { beforeAll, expect, test } from 'vitest';
import { describeMachines, type Machine, sharedMachines } from '../support/machines/index.ts';
import { writeFile } from '../support/machines/pages.ts';

const UNITS = '/etc/systemd/system';
const IDLE = '[Service]\nExecStart=sleep infinity\n';
/** What lines in fstab become. In a container, systemd would ignore those that name a device. */
const MOUNTS = {
  'data-my\\x2dsan.mount': '[Mount]\nWhat=/dev/sdc1',
  'data-bound.mount': '[Mount]\nWhat=/data/my-san/db\nOptions=bind',
  'data-local.mount': '[Mount]\nWhat=/dev/sdd1\n[Install]\nWantedBy=local-fs.target',
  'data-iscsi.mount':
    '[Mount]\nWhat=/dev/sdi1\nOptions=_netdev\n[Install]\nWantedBy=multi-user.target',
  'data-auto.mount': '[Mount]\nWhat=/dev/sde1',
  'data-auto.automount': '[Automount]\n[Install]\nWantedBy=local-fs.target',
  'data-nfs.mount': '[Mount]\nWhat=10.77.0.3:/export\nType=nfs',
  'data-loop.mount': '[Mount]\nWhat=/data/image\nOptions=loop',
};

describeMachines('a service that moves', () => {
  const machines = sharedMachines(3, { packages: ['nginx'] });
  const [m1, m2] = machines.all as [Machine, Machine];
  let unitCount = 0;
  /** Returns what `add` says about a new unit. The supervisor doesn't get to start it. */
  const add = async (lines: string): Promise<string> => {
    unitCount += 1;
    const name = `app${unitCount}`;
    await writeFile(
      m1,
      `${UNITS}/${name}.service`,
      `[Unit]\nConditionHost=none\n${lines}\n${IDLE}`,
    );
    return m1.run(`systemctl daemon-reload
      quorate services add ${name} --unit ${name} 2>&1; rm -f /etc/quorate/services/${name}.toml`);
  };

  beforeAll(async () => {
    await machines.createCluster();
    for (const [name, text] of Object.entries(MOUNTS)) {
      await writeFile(m1, `'${UNITS}/${name}'`, text);
    }
    await m1.run('systemctl enable data-local.mount data-iscsi.mount data-auto.automount');
    await writeFile(m1, `${UNITS}/worker.service`, IDLE);
    await writeFile(m1, `${UNITS}/setup.service`, '[Service]\nType=oneshot\nExecStart=true\n');
    await writeFile(m1, `${UNITS}/storage.target`, '[Unit]\nRequiresMountsFor=/data/my-san\n');
  });

  test.each([
    'RequiresMountsFor=/data/my-san',
    '[Service]\nWorkingDirectory=/data/my-san/db',
    'RequiresMountsFor=/data/bound',
    'Wants=storage.target',
  ])('is refused if %j would leave a disk mounted', async (lines) => {
    const said = await add(lines);
    expect(said).toContain('would leave /data/my-san mounted');
    expect(said).not.toContain('wrote');
  });

  test('is refused by the supervisor too, if its file was written by hand', async () => {
    await writeFile(m1, `${UNITS}/san.service`, `${IDLE}WorkingDirectory=/data/my-san\n`);
    await writeFile(m1, '/etc/quorate/services/san.toml', 'unit = "san"\n');
    await m1.waitFor('quorate status san | grep "would leave /data/my-san"');
    await m1.run('quorate services remove san');
  });

  test.each(['local', 'iscsi', 'auto', 'nfs'])('may use the mount /data/%s', async (name) => {
    expect(await add(`RequiresMountsFor=/data/${name}`)).toMatch(/^wrote/);
  });

  test('may use a disk that was mounted by hand', async () => {
    await m1.run('mkdir -p /data/manual; mount -t tmpfs /dev/sdf1 /data/manual');
    expect(await add('RequiresMountsFor=/data/manual')).toMatch(/^wrote/);
  });

  test('may use a mount that only looks like a disk while it is active', async () => {
    await m1.run('mkdir -p /data/loop; mount -t tmpfs /dev/loop9 /data/loop');
    expect(await add('RequiresMountsFor=/data/loop')).toMatch(/^wrote/m);
  });

  test('is refused if another unit mounts a disk for it', async () => {
    const helper = '[Service]\nType=oneshot\nExecStart=/bin/mount /dev/sdc1 /srv\n';
    await writeFile(m1, `${UNITS}/attach.service`, helper);
    expect(await add('Requires=attach.service')).toContain('would leave /dev/sdc1 mounted');
  });

  test('comes with a list of the services that stay behind', async () => {
    const said = await add('Wants=worker.service setup.service absent.service');
    expect(said).toMatch(/also starts worker\.service, which may keep running.*wrote/s);
  });

  test("needs no such list if it is Debian's nginx", async () => {
    expect(await m1.run('quorate services add web --unit nginx --yes 2>&1')).toMatch(/^wrote/);
  });

  test('gets its SIGTERM although the first `systemctl stop` is lost', async () => {
    const command = 'trap ": >/run/saved; exit" TERM; touch /run/began; sleep infinity & wait';
    await m2.run(`quorate services add saver --run '${command}'`);
    await m2.waitFor('test -e /run/began');
    const flaky =
      '#!/bin/sh\n[ "$1" = stop ] && mkdir /run/lost && exit 1\nexec /bin/systemctl "$@"\n';
    await writeFile(m2, '/usr/local/bin/systemctl', flaky, '755');
    await m2.run('quorate stop saver');
    await m2.waitFor('test -e /run/lost -a -e /run/saved');
  });

  test('has a check that the OOM killer may pick, without stopping quorate', async () => {
    // A container can't set a negative OOM score, so we test with 123 instead of -900.
    await m2.run(`set -e
      echo 123 >/proc/$(systemctl show -P MainPID quorate-services)/oom_score_adj
      quorate services add probe --run 'sleep infinity' --check 'cat /proc/self/oom_score_adj >/run/score'`);
    expect(Number(await m2.waitFor('grep . /run/score'))).toBe(0);
    const policies = await m2.run('systemctl show -P OOMPolicy quorate quorate-services');
    expect(policies.match(/\w+/g)).toEqual(['continue', 'continue']);
  });
});
