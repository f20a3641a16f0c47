// Services on three real machines. Whatever fails, a service never runs on two of them at once, and
// is soon running again.

import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { describeMachines, type Machine, sharedMachines } from '../support/machines/index.ts';
import { ServiceRuns } from '../support/machines/service-runs.ts';
import { until } from '../support/until.ts';

/** Ends a fault. */
type Repair = () => unknown;

interface Fault {
  readonly title: string;
  /** Injects an earlier fault, which is still in effect when the main one strikes. */
  readonly prepare?: (holder: Machine) => Promise<Repair>;
  readonly fail: (holder: Machine) => Promise<Repair>;
}

const FAULTS: readonly Fault[] = [
  { title: 'the agent is killed', fail: (holder) => signal(holder, 'KILL', 'quorate') },
  { title: 'the network is cut', fail: (holder) => holder.isolate() },
  {
    title: 'the power fails',
    fail: async (holder) => holder.powerOff().then(() => () => holder.boot()),
  },
  {
    title: 'the network is cut while systemd hangs',
    prepare: async ({ pid }) => {
      process.kill(pid, 'SIGSTOP');
      return () => process.kill(pid, 'SIGCONT');
    },
    fail: (holder) => holder.isolate(),
  },
  {
    title: 'the network is cut while the supervisor hangs',
    prepare: (holder) => signal(holder, 'STOP', 'quorate-services'),
    fail: (holder) => holder.isolate(),
  },
  {
    title: 'the network is cut while the lease unit hangs',
    prepare: (holder) => signal(holder, 'STOP', 'quorate-lease@web'),
    fail: (holder) => holder.isolate(),
  },
  {
    title: 'agent, supervisor and lease unit are killed together',
    fail: (holder) => signal(holder, 'KILL', 'quorate quorate-services quorate-lease@web'),
  },
];

async function signal(machine: Machine, name: 'KILL' | 'STOP', units: string): Promise<Repair> {
  await machine.run(`systemctl kill --signal=${name} ${units}`);
  return () => (name === 'STOP' ? machine.run(`systemctl kill --signal=CONT ${units}`) : null);
}

/** Units that are hard to stop. All of them ignore TERM. */
const UNITS: Readonly<Record<string, readonly string[]>> = {
  restarts: ['ExecStart=/mnt/share/record restarts', 'Restart=always', 'RestartSec=0'],
  sessions: [
    `ExecStart=bash -c 'for i in 1 2 3; do setsid /mnt/share/record sessions & done; wait'`,
  ],
  'stop-hangs': [
    'ExecStart=/mnt/share/record stop-hangs',
    'ExecStop=sleep infinity',
    'ExecStopPost=/mnt/share/record stop-hangs',
  ],
  'kill-mode': [
    `ExecStart=bash -c '/mnt/share/record kill-mode & exec /mnt/share/record kill-mode'`,
    'KillMode=process',
  ],
  delegated: [
    `ExecStart=bash -c 'own=/sys/fs/cgroup$(sed -n s/^0:://p /proc/self/cgroup); mkdir $own/inner; echo $$ >$own/inner/cgroup.procs; exec /mnt/share/record delegated'`,
    'Delegate=yes',
  ],
};

describeMachines('services on three machines', () => {
  const machines = sharedMachines(3);
  let runs: ServiceRuns;

  beforeAll(async () => {
    runs = new ServiceRuns(machines);
    await machines.createCluster();
  });

  afterEach(async () => {
    const overlaps = runs.overlaps();
    await onAll('quorate wait can-lose=1; rm -f /etc/quorate/services/*');
    await until(
      () => runs.names().every((name) => runs.holderOf(name) === null),
      'no service runs',
      90_000,
    );
    for (const name of runs.names()) runs.forget(name);
    expect(overlaps).toEqual([]);
  });

  async function onAll(line: string): Promise<void> {
    await Promise.all(machines.all.map((machine) => machine.run(line)));
  }

  /** Writes the service files. Without `lines`, each service runs the recorder. */
  async function addServices(
    names: readonly string[],
    on: readonly Machine[],
    ...lines: string[]
  ): Promise<void> {
    const files = names.map((name) => {
      const all = lines.length > 0 ? lines : [`run = "exec /mnt/share/record ${name}"`];
      return `cat >/etc/quorate/services/${name}.toml <<'END'\n${all.join('\n')}\ngrace = "1s"\nEND`;
    });
    await Promise.all(on.map((machine) => machine.run(files.join('\n'))));
  }

  /** How many of the services each machine runs, in descending order. */
  const distribution = (names: readonly string[]): string => {
    const holders = names.map((name) => runs.holderOf(name)?.name ?? 'nobody');
    const counts = [...new Set(holders)].map(
      (holder) => holders.filter((other) => other === holder).length,
    );
    return holders.includes('nobody') ? `${holders}` : counts.sort((a, b) => b - a).join(' ');
  };

  describe('a service that ignores TERM', () => {
    const measured: string[] = [];
    afterAll(
      () =>
        void process.stderr.write(
          `Failure on the holder: last output after, nobody ran it for\n${measured.join('')}`,
        ),
    );

    for (const { title, prepare, fail } of FAULTS) {
      test(`runs on one host only, and soon again, if ${title}`, async () => {
        await addServices(['web'], machines.all);
        const holder = await runs.waitForStart('web');
        const undo = await prepare?.(holder);
        const failedAtMs = Date.now();
        const repair = await fail(holder);
        await runs.waitForStart('web', failedAtMs);
        await repair();
        await undo?.();

        const all = runs.of('web');
        const next = all.findIndex(({ startedAtMs }) => startedAtMs > failedAtMs);
        const lastAtMs = all[next - 1]!.lastAtMs;
        const seconds = (ms: number): string => `${(ms / 1000).toFixed(2)} s`;
        measured.push(
          `  ${title}: ${seconds(lastAtMs - failedAtMs)}, ${seconds(all[next]!.startedAtMs - lastAtMs)}\n`,
        );
      });
    }
  });

  test('a service is killed when its machine resumes from a pause', async () => {
    await addServices(['paused'], machines.all);
    const holder = await runs.waitForStart('paused');
    const pausedAtMs = Date.now();
    await holder.pause();
    await runs.waitForStart('paused', pausedAtMs);
    const resumedAtMs = Date.now();
    await holder.resume();
    const lastAtMs = (): number =>
      runs.of('paused').find(({ host }) => host === holder.name)!.lastAtMs;
    await until(() => lastAtMs() < Date.now() - 2000, 'it is dead', 90_000);

    // No program can prevent this. `quorate help partitions` explains why no packet leaves the host
    // meanwhile.
    process.stderr.write(
      `After a pause of the machine, the service ran for another ${Math.max(0, lastAtMs() - resumedAtMs).toFixed()} ms\n`,
    );
    runs.forget('paused');
  });

  test('units that are hard to stop have ended before another host starts them', async () => {
    const names = Object.keys(UNITS);
    const files = Object.entries(UNITS).map(
      ([name, lines]) =>
        `printf '%s\\n' ${['[Service]', ...lines].map(quote).join(' ')} >/etc/systemd/system/${name}.service`,
    );

    await onAll(files.join('\n'));
    for (const name of names) await addServices([name], machines.all, `unit = "${name}.service"`);
    const m1 = machines.all[0]!;
    for (const name of names) {
      await runs.waitForStart(name);
      // m1 may not have read the file yet, so retry.
      await m1.waitFor(`quorate move ${name} m1`);
    }
    const cutAtMs = Date.now();
    const heal = await m1.isolate();
    for (const name of names) await runs.waitForStart(name, cutAtMs);
    await heal();
  });

  test('systemd does not start a unit on another host, by hand or at boot', async () => {
    await onAll(`printf '%s\\n' [Service] 'ExecStart=/mnt/share/record board' [Install] WantedBy=multi-user.target >/etc/systemd/system/board.service
      systemctl enable board`);
    await addServices(['board'], machines.all, 'unit = "board.service"');
    const holder = await runs.waitForStart('board');
    const other = machines.all.find((machine) => machine !== holder)!;
    await other.waitFor('systemctl show --property=BindsTo board | grep lease');

    // Upgrading the unit's package does the same, and an error would abort the upgrade.
    await other.run('systemctl enable --now board');
    expect(await other.run('systemctl is-active board || true')).toBe('inactive\n');
    expect(await other.run('systemctl status board || true')).toContain('quorate status board');

    await other.powerOff();
    await other.boot();
    expect(await other.run('systemctl is-active board || true')).toBe('inactive\n');
    expect(runs.of('board')).toHaveLength(1);

    // Without its drop-in, the unit must not start on all hosts at the next boot.
    await holder.run('quorate services remove board');
    await onAll('rm -f /etc/quorate/services/board.toml');
    for (const machine of machines.all) {
      await machine.waitFor('[ "$(systemctl is-enabled board)" = disabled ]');
    }
  });

  test('the command of a service can be secret, even if it runs as another user', async () => {
    await onAll(`mkdir -p /etc/systemd/system/quorate-service@secret.service.d
      printf '%s\\n' [Service] User=daemon >/etc/systemd/system/quorate-service@secret.service.d/user.conf`);
    await addServices(
      ['secret'],
      machines.all,
      'run = "API_TOKEN=hunter2; exec /mnt/share/record secret"',
    );
    const holder = await runs.waitForStart('secret');
    expect(await holder.run('ps -o user= -C record')).toBe('daemon\n');

    const places = '/run/quorate-services /etc/systemd/system';
    expect(
      await holder.run(`setpriv --reuid=nobody --clear-groups grep -rs hunter2 ${places} || true`),
    ).toBe('');
    await onAll('rm -r /etc/systemd/system/quorate-service@secret.service.d/user.conf');
  });

  test('a host where the lease unit does not start takes no services', async () => {
    await addServices(['guarded'], machines.all);
    const holder = await runs.waitForStart('guarded');
    const other = machines.all.find((machine) => machine !== holder)!;
    await holder.waitFor(`quorate status guarded --json | grep '"canRunOn":[^]]*"${other.name}"'`);
    await other.run('systemctl mask --runtime quorate-lease@guarded');
    await expect(holder.run(`quorate move guarded ${other.name}`)).rejects.toThrow(
      'its lease unit does not start',
    );
    await other.run('systemctl unmask --runtime quorate-lease@guarded');
    await holder.waitFor(`quorate move guarded ${other.name}`);
  });

  test('an address moves with its service, and two hosts never have it', async () => {
    await addServices(['vip'], machines.all, 'address = "10.77.0.200/24@eth0"');
    const hasAddress = (machine: Machine): Promise<string> =>
      machine.run('ip -o address show to 10.77.0.200');
    const holderOf = async (among: readonly Machine[]): Promise<Machine> => {
      for (;;) for (const machine of among) if ((await hasAddress(machine)) !== '') return machine;
    };
    const holder = await holderOf(machines.all);
    const others = machines.all.filter((machine) => machine !== holder);

    // Freeze quorate, so that none of its processes can remove the address.
    const heal = await holder.isolate();
    await holder.run('systemctl kill --signal=STOP quorate quorate-services');
    const next = await holderOf(others);
    expect(await hasAddress(holder)).toBe('');

    await holder.run('systemctl kill --signal=CONT quorate quorate-services');
    await heal();
    const client = others.find((machine) => machine !== next)!;
    await client.waitFor('ping -c 1 -W 1 10.77.0.200');

    await client.run('ip address add 10.77.0.200/32 dev eth0');
    await next.waitFor(
      'quorate status | tr "\\n" " " | grep "another machine (.*) also uses 10.77.0.200"',
      120_000,
    );
    await client.run('ip address delete 10.77.0.200/32 dev eth0');

    // After a network restart, the service's address may come back before the host's own.
    const own = `ip address add ${next.address}/24 dev eth0`;
    await next.run(
      `ip address flush dev eth0; until ip -o address show to 10.77.0.200 | grep eth0; do sleep 0.1; done; ${own}`,
    );
    await client.waitFor(`quorate move vip ${client.name}`);
    expect(await next.run(`ip -o address show to ${next.address}`)).toContain(next.address);
  });

  /** Adds a service that is only an address, and makes sure that m1 has it. */
  async function addOnFirst(name: string, cidr: string, ...lines: string[]): Promise<void> {
    const first = machines.all[0]!;
    await addServices([name], machines.all, `address = "${cidr}@eth0"`, ...lines);
    await first.waitFor(
      `quorate move ${name} m1; ip -o address show to ${cidr.split('/')[0]} | grep eth0`,
    );
  }

  test('an address stays reachable when another one in its subnet moves away', async () => {
    const [m1, , m3] = machines.all as [Machine, Machine, Machine];
    await m3.run('ip address add 192.0.2.14/24 dev eth0');
    onTestFinished(async () => void (await m3.run('ip address delete 192.0.2.14/24 dev eth0')));
    await addOnFirst('one', '192.0.2.1/24');
    await addOnFirst('two', '192.0.2.2/24');
    await m1.waitFor('quorate move one m2');
    await m3.run('ping -c 1 -W 5 192.0.2.1 && ping -c 1 -W 5 192.0.2.2');
  });

  test("a new supervisor keeps the lock until the old file's address is gone", async () => {
    const [m1, m2] = machines.all as [Machine, Machine];
    await addOnFirst('edited', '10.77.0.201/24');
    await m1.run('sed -i s/201/202/ /etc/quorate/services/edited.toml');
    await m1.waitFor('quorate status | grep "takes effect"');
    await m1.run('systemctl kill --kill-whom=main --signal=KILL quorate-services');
    const moving = m2.run('quorate move edited m2');
    await m2.waitFor('ip -o address show to 10.77.0.201 | grep eth0');
    expect(await m1.run('ip -o address show to 10.77.0.201')).toBe('');
    await moving;
  });

  test("an IPv6 address is usable when its service starts, and leaves the host's traffic alone", async () => {
    const [m1, , m3] = machines.all as [Machine, Machine, Machine];
    // With a lifetime, like an address from a router advertisement.
    await onAll(
      'ip address add fd77::$(hostname | tr -d m)/64 dev eth0 nodad valid_lft 900 preferred_lft 900',
    );
    onTestFinished(() => onAll('ip -6 address flush dev eth0 to fd77::/64'));
    const bind = 'ping -c 1 -I fd77::100 fd77::100 || touch /mnt/share/too-early';
    await addOnFirst('six', 'fd77::100/64', `run = "${bind}; exec /mnt/share/record six"`);
    await until(() => runs.holderOf('six') === m1, 'it runs on m1', 30_000);
    await m3.run('ping -c 1 -W 5 fd77::100 && test ! -e /mnt/share/too-early');
    expect(await m1.run('ip route get fd77::2')).toContain('src fd77::1 ');
    expect(await m1.run('ip -6 route show fd77::/64')).toMatch(/expires \d{3}sec/);

    await addServices(['taken'], [m1], 'address = "fd77::3/64@eth0"');
    await m1.waitFor('quorate status taken | grep "another machine uses fd77::3"');
  });

  test("an IPv6 subnet is reachable through a service's address, and outlasts it if the host joins it", async () => {
    const [m1, , m3] = machines.all as [Machine, Machine, Machine];
    await m1.run('ip address add fd77::1/64 dev eth0 nodad');
    await m3.run('ip address add fd55::3/64 dev eth0 nodad');
    onTestFinished(() => onAll('ip -6 address flush dev eth0 to fd00::/8'));

    // Another host may run the service first, so each keeps its own file.
    const saveRoute = 'ip -6 route show fd55::/64 >>/run/route; echo saved >>/run/route';
    await addOnFirst('gateway', 'fd55::100/64', `run = "${saveRoute}; exec sleep infinity"`);
    expect(await m1.waitFor('grep -B 1 -m 1 saved /run/route')).toContain('src fd55::100');
    await m1.waitFor('ping -c 1 -W 1 fd55::3');

    // This one never gets past duplicate address detection, and must leave the route alone.
    await addServices(['duplicate'], [m1], 'address = "fd55::3/64@eth0"');
    await m1.waitFor('quorate status duplicate | grep starting');

    await m1.run(
      'for i in $(seq 20); do ip -6 route show fd55::/64 | grep "src fd55::100" || exit 1; sleep 0.1; done',
    );

    await m1.run('ip address add fd55::1/64 dev eth0 nodad valid_lft 900 preferred_lft 900');
    await m1.run('quorate stop gateway');
    expect(await m1.run('ip -6 route get fd55::3')).toMatch(/ src fd55::1 metric 256 /);
  });

  test("a file that was written by hand doesn't take an address that the host has from DHCP", async () => {
    const [m1] = machines.all as [Machine];
    await m1.run('ip address add 192.0.2.50/24 dev eth0 valid_lft 900 preferred_lft 900');
    await addServices(['dhcp'], [m1], 'address = "192.0.2.50/24@eth0"');
    await m1.waitFor('quorate status dhcp | grep "is already this host"');
    await m1.run('ip address delete 192.0.2.50/24 dev eth0');
  });

  test('twenty services cost little', async () => {
    const names = Array.from({ length: 20 }, (_, i) => `idle${i}`);
    const [m1, ...others] = machines.all as [Machine, ...Machine[]];
    // The first machine to get the files ends up running all the services.
    await addServices(names, [m1], 'run = "exec sleep infinity"');
    await m1.waitFor(
      '[ "$(quorate status --json | grep -o \'"isService":true,"state":"running"\' | wc -l)" = 20 ]',
    );

    await addServices(names, others, 'run = "exec sleep infinity"');
    await others[0]!.waitFor('[ "$(quorate status | grep -c "m2, m3\\|m3, m2")" = 20 ]');
    const cgroups =
      '/sys/fs/cgroup/system.slice/{quorate-services.service,system-quorate*lease.slice}';
    const cpuUs = `cat ${cgroups}/cpu.stat | grep -o "usage_usec.*"`;
    const costs = await Promise.all(
      machines.all.map(async (machine) => {
        const before = sumOf(await machine.run(cpuUs));
        await machine.run('sleep 30');
        const usedUs = sumOf(await machine.run(cpuUs)) - before;
        const memoryKb = `find ${cgroups} -name cgroup.procs -exec cat {} + | xargs -I{} cat /proc/{}/smaps_rollup`;
        // The agent maps the same program, so count only half of the shared memory.
        const memoryMb =
          sumOf(await machine.run(`${memoryKb} | grep -E "^(Rss|Anonymous):"`)) / 2 / 1024;
        return `${machine.name} ${memoryMb.toFixed()} MB, ${((usedUs / 30e6) * 100).toFixed(1)} % of a core`;
      }),
    );

    process.stderr.write(
      `The supervisor and the lease units of twenty services: ${costs.join('; ')}\n`,
    );
  });

  test('a unit of type oneshot is refused with a reason', async () => {
    await onAll(
      `printf '%s\\n' [Service] Type=oneshot ExecStart=/bin/true >/etc/systemd/system/once.service`,
    );
    await addServices(['once'], machines.all, 'unit = "once.service"');
    expect(await machines.all[0]!.waitFor('quorate status once | grep invalid')).toContain(
      'once.service does not keep running',
    );
  });

  test('a second file for the same unit starts nothing, until one of the files is deleted', async () => {
    await onAll(
      `printf '%s\\n' [Service] 'ExecStart=/mnt/share/record site' >/etc/systemd/system/site.service`,
    );
    await addServices(['site'], machines.all, 'unit = "site.service"');
    await runs.waitForStart('site');

    // Add the second file to the other hosts before the one that runs the unit.
    for (const machine of machines.all.toReversed()) {
      await addServices(['again'], [machine], 'unit = "site.service"');
    }
    await machines.all[0]!.waitFor(
      '[ "$(quorate status again | grep -c "site.toml also names site.service")" -ge 3 ]',
    );
    expect(runs.of('site')).toHaveLength(1);

    await onAll('rm /etc/quorate/services/site.toml');
    await runs.waitForStart('site', Date.now());
  });

  test('a service that is renamed on one host at a time starts when it has ended everywhere', async () => {
    await addServices(['old'], machines.all, 'run = "exec /mnt/share/record renamed"');
    const holder = await runs.waitForStart('renamed');
    // A supervisor that has not read the old name yet cannot know that the file was renamed.
    await holder.waitFor(
      '[ "$(quorate status old | grep -cE "^m[0-9].* (running|waiting) ")" = 3 ]',
    );
    const renamedAtMs = Date.now();
    for (const machine of [...machines.all.filter((other) => other !== holder), holder]) {
      expect(runs.holderOf('renamed')).toBe(holder);
      await machine.run('cd /etc/quorate/services; mv old.toml new.toml; sleep 3');
    }
    await runs.waitForStart('renamed', renamedAtMs);
  });

  test('a service is started again when its main process has ended, even if another process ignores TERM', async () => {
    await addServices(['stubborn'], machines.all, 'run = "/mnt/share/record stubborn & sleep 3"');
    await runs.waitForStart('stubborn');
    await runs.waitForStart('stubborn', Date.now());
  });

  test('a service survives when another, whose name is a prefix of its own, is killed', async () => {
    await addServices(
      ['web', 'web-1'],
      machines.all,
      'run = "exec /mnt/share/record $QUORATE_SERVICE"',
      'prefer = ["m2"]',
    );
    await runs.waitForStart('web');
    const holder = await runs.waitForStart('web-1');
    const before = runs.of('web-1').length;

    await holder.run('quorate stop web');
    await until(() => runs.holderOf('web') === null, 'web is dead', 90_000);
    expect(runs.holderOf('web-1')).toBe(holder);
    expect(runs.of('web-1')).toHaveLength(before);

    await holder.run('quorate start web');
  });

  test('ten services are distributed evenly after failures', async () => {
    const names = Array.from({ length: 10 }, (_, i) => `s${i}`);
    const distributed = () =>
      expect.poll(() => distribution(names), { timeout: 90_000, interval: 200 });
    await addServices(names, machines.all);
    for (const name of names) await runs.waitForStart(name);
    await Promise.all(machines.all.map((machine) => machine.powerOff()));
    await Promise.all(machines.all.map((machine) => machine.boot()));
    await distributed().toBe('4 3 3');

    const [m1, m2] = machines.all as [Machine, Machine];
    await m2.powerOff();
    await distributed().toBe('5 5');
    await m2.boot();
    // Wait for m2's supervisor, which starts after its agent.
    await m1.run(`until quorate status | grep -q '^s0 .*m2'; do sleep 0.2; done`);
    await m1.run('quorate services spread --yes');
    await distributed().toBe('4 3 3');
  });
});

/** Adds up the first number on each line. */
const sumOf = (lines: string): number =>
  lines.split('\n').reduce((sum, line) => sum + Number(/\d+/.exec(line) ?? 0), 0);

const quote = (text: string): string => `'${text.replaceAll("'", `'\\''`)}'`;
