// PostgreSQL under Patroni and quorate (`quorate help postgresql`). Whatever fails, no acknowledged
// write is lost, and two hosts never accept writes at once. The tests also print how long writes
// were unavailable.

import { readFileSync } from 'node:fs';
import { loadavg } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, expect, onTestFailed, test } from 'vitest';
import { DATABASE_MACHINES, Database } from '../support/machines/database.ts';
import { describeMachines, type Machine, Machines } from '../support/machines/index.ts';
import { readPage } from '../support/markdown.ts';

interface Fault {
  readonly title: string;
  /** How long to watch the writes after the fault. */
  readonly watchMs?: number;
  /** Injects the fault, and returns a function that repairs it. */
  readonly fail: (primary: Machine) => Promise<() => unknown>;
}

const FAULTS: readonly Fault[] = [
  {
    title: 'the primary loses power',
    fail: async (primary) => primary.powerOff().then(() => () => primary.boot()),
  },
  {
    title: 'the primary shuts down',
    fail: async (primary) => {
      await primary.run('systemctl poweroff');
      return () => primary.kill().then(() => primary.boot());
    },
  },
  { title: 'the primary is cut off', fail: (primary) => primary.cut() },
  {
    title: 'PostgreSQL is killed',
    fail: (primary) => once(primary, 'pkill --signal KILL --oldest postgres'),
  },
  {
    title: 'Patroni is killed',
    fail: (primary) => once(primary, 'systemctl kill --signal=KILL --kill-whom=main patroni'),
  },
  // Patroni loses the lock after 20 s.
  {
    title: 'Patroni hangs',
    watchMs: 35_000,
    fail: (primary) => once(primary, 'systemctl kill --signal=STOP --kill-whom=main patroni'),
  },
  {
    title: 'the network is cut while a database superuser keeps extending the lease',
    fail: async (primary) => {
      const keep = `curl --silent --unix-socket /run/quorate-standby/postgresql.sock http://q/leader/keep --json '{"forMs":null}'`;
      await primary.run(
        `systemd-run --quiet --unit=prolong --uid=postgres bash -c "while sleep 0.1; do ${keep.replaceAll('"', '\\"')}; done"`,
      );
      const heal = await primary.cut();
      return async () => {
        await heal();
        await primary.run('systemctl stop prolong');
      };
    },
  },
  {
    title: 'the agent hangs',
    fail: async (primary) => {
      await primary.run('systemctl kill --signal=STOP quorate');
      return () => primary.run('systemctl kill --signal=CONT quorate');
    },
  },
  {
    title: 'the service supervisor hangs',
    fail: async (primary) => {
      await primary.run('systemctl kill --signal=STOP --kill-whom=main quorate-services');
      return () => primary.run('systemctl kill --signal=CONT --kill-whom=main quorate-services');
    },
  },
  { title: 'the agent restarts', fail: (primary) => once(primary, 'systemctl restart quorate') },
  {
    title: 'patronictl moves the primary',
    fail: (primary) => once(primary, 'patronictl switchover --force'),
  },
];

async function once(host: Machine, line: string): Promise<() => void> {
  await host.run(line);
  return () => {};
}

const measured: string[] = [];
async function measure(
  title: string,
  database: Database,
  sinceMs: number,
  watchMs?: number,
): Promise<void> {
  const seconds = (await database.pauseMs(sinceMs, watchMs)) / 1000;
  measured.push(`  ${seconds.toFixed(1)} s  ${title} (load ${loadavg()[0]!.toFixed()})\n`);
}

afterAll(() => {
  if (measured.length > 0)
    process.stderr.write(`The longest time without an acknowledged write:\n${measured.join('')}`);
});

function describeDatabase(
  title: string,
  hostCount: number,
  tests: (get: () => { readonly machines: Machines; readonly database: Database }) => void,
): void {
  describeMachines(
    title,
    () => {
      let machines: Machines;
      let database: Database;

      beforeAll(async () => {
        // Three hosts are in the cluster. The last machine runs the clients.
        machines = await Machines.open(4, DATABASE_MACHINES);
        await machines.createCluster(machines.all.slice(0, 3));
        database = new Database(machines, machines.all[3]!);
        await database.create(machines.all.slice(0, hostCount));
      });

      afterAll(async () => {
        await machines?.close();
      });

      afterEach(async () => {
        onTestFailed(() => database.printLogs());
        expect(await database.lost()).toEqual([]);
        expect(database.overlaps()).toEqual([]);
      });

      tests(() => ({ machines, database }));
    },
    DATABASE_MACHINES,
  );
}

describeDatabase('PostgreSQL on three hosts', 3, (get) => {
  test.each(FAULTS)('continues when $title', async ({ title, watchMs, fail }) => {
    const { database } = get();
    const primary = await database.complete();
    const failedAtMs = Date.now();
    const repair = await fail(primary);
    await measure(title, database, failedAtMs, watchMs);
    await repair();
  });

  test('continues when the primary is paused, which accepts no client writes afterwards', async () => {
    const { database } = get();
    const primary = await database.complete();
    const pausedAtMs = Date.now();
    await primary.pause();
    await measure('the primary is paused', database, pausedAtMs);
    await primary.resume();
    await database.complete();
    // A local client can still write in the moment before the guard kills PostgreSQL. See `quorate
    // help partitions`.
    await database.forgetLocalWrites(primary);
  });

  test('a client configured as in the manual gets an error when the primary loses power, and can connect again', async () => {
    const { machines, database } = get();
    const client = machines.all[3]!;
    const hosts = machines.all.slice(0, 3).map(({ address }) => address);
    const page = readFileSync(join(import.meta.dirname, '../../src/manual/postgresql.md'), 'utf8');
    const settings = /psql 'host=\S+ user=\S+ dbname=\S+ ([^']+)'/
      .exec(page)![1]!
      .replace(/\s+/g, ' ');
    const run = `PGPASSWORD=client psql "host=${hosts} user=client dbname=postgres ${settings}" --command`;
    const primary = await database.complete();
    const failed = client.run(`! ${run} "SELECT pg_sleep(600)"`);
    await primary.waitFor(
      `su postgres -c 'psql --command "TABLE pg_stat_activity"' | grep "pg_sleep(600)"`,
    );
    const failedAtMs = Date.now();
    await primary.powerOff();
    await failed;
    await client.waitFor(`${run} "SELECT 1"`);
    // With default TCP settings, this would take two hours.
    expect(Date.now() - failedAtMs).toBeLessThan(60_000);
    await primary.boot();
  });

  test.each([20, 0])(
    'with a failover delay of %i s, the network switch is off for 15 s',
    async (failoverDelayS) => {
      const { machines, database } = get();
      const primary = await database.complete();
      const startOf = (host: Machine): Promise<string> =>
        host.run('head --lines=3 /var/lib/postgresql/*/*/postmaster.pid');
      const before = await startOf(primary);
      await primary.run(`quorate failover-delay ${failoverDelayS}s`);
      const offAtMs = Date.now();
      const heal = await machines.net.split([1], [2], [3], [4]);
      await primary.waitFor(
        `quorate status | grep '${failoverDelayS > 0 ? 'Its services continue until' : 'is fenced'}'`,
      );
      await sleep(offAtMs + 15_000 - Date.now());
      await heal();
      await measure(
        `the network switch is off for 15 s, with a failover delay of ${failoverDelayS} s`,
        database,
        offAtMs,
        25_000,
      );
      expect((await startOf(await database.complete())) === before).toBe(failoverDelayS > 0);
      await primary.run('quorate failover-delay 0s');
    },
  );

  test('continues when the next primary fails while the first one returns', async () => {
    const { database } = get();
    const first = await database.complete();
    const failedAtMs = Date.now();
    await first.powerOff();
    await database.pauseMs(failedAtMs);
    const second = await database.primary();
    await first.boot();
    const secondFailedAtMs = Date.now();
    await second.powerOff();
    await measure('the next primary fails while the first one returns', database, secondFailedAtMs);
    await second.boot();
  });

  test('continues when the next primary has no space for its log', async () => {
    const { machines, database } = get();
    const primary = await database.complete();
    const next = machines.all.find((machine) => machine !== primary)!;
    const log = '/var/lib/postgresql/17/postgresql/pg_wal';
    await next.run(`systemctl stop patroni; mv ${log} ${log}.disk; mkdir ${log}
      mount --types tmpfs --options size=300m,mode=700,uid=postgres,gid=postgres tmpfs ${log}
      cp --archive ${log}.disk/. ${log}; systemctl start patroni`);
    await database.complete();
    // PostgreSQL can keep replicating into its current WAL segment, but needs a new one to be
    // promoted.
    await next.run(`dd if=/dev/zero of=${log}/filler bs=4k status=none || true`);
    const failedAtMs = Date.now();
    await next.run(`patronictl switchover --force --candidate ${next.name}`);
    await measure('the next primary has no space for its log', database, failedAtMs, 20_000);
    expect(await database.primary()).not.toBe(next);
    await next.run(`systemctl stop patroni; rm --recursive ${log}/filler ${log}.disk; cp --archive ${log} ${log}.disk
      umount ${log}; rmdir ${log}; mv ${log}.disk ${log}; systemctl start patroni`);
  });

  test.each([
    ['a host that is gone', (host: Machine) => host.powerOff().then(() => () => host.boot())],
    [
      'a Patroni that hangs on a host that is alive',
      async (host: Machine) => {
        await host.run('systemctl freeze patroni');
        return () => host.run('systemctl thaw patroni');
      },
    ],
  ])('the primary does not keep its log for %s', async (_, fail) => {
    const { machines, database } = get();
    const primary = await database.complete();
    const gone = machines.all.find((machine) => machine !== primary)!;
    await primary.run('patronictl edit-config --force --set member_slots_ttl=20');
    const repair = await fail(gone);
    const slots = `su postgres -c "psql --command 'TABLE pg_replication_slots'" >/tmp/slots`;
    await primary.waitFor(`${slots} && ! grep ${gone.name} /tmp/slots`, 120_000);
    expect(await primary.run('patronictl list')).not.toContain(gone.name);
    await repair();
  });

  test('a host with a new disk gets a copy, and can become the primary', async () => {
    const { machines, database } = get();
    const replaced = await database.complete();
    await replaced.powerOff();
    await replaced.wipe();
    await replaced.boot();
    const other = machines.all.find((machine) => machine !== replaced)!;
    await other.run('cp --archive /etc/quorate/{key,quorate.toml} /mnt/share/');
    await replaced.run(
      'mv /mnt/share/{key,quorate.toml} /etc/quorate/; systemctl enable --now quorate; quorate wait quorate',
    );
    await database.add(replaced);
    await database.complete();
    await other.run(`patronictl switchover --force --candidate ${replaced.name}`);
    expect((await database.complete()).name).toBe(replaced.name);
  });

  test('continues after a power failure of all hosts, even without the last primary', async () => {
    const { machines, database } = get();
    const primary = await database.complete();
    const hosts = machines.all.slice(0, 3);
    const failedAtMs = Date.now();
    await Promise.all(hosts.map((host) => host.powerOff()));
    await Promise.all(hosts.filter((host) => host !== primary).map((host) => host.boot()));
    await measure('all hosts lose power, and the primary does not return', database, failedAtMs);
    await primary.boot();
  });

  test('continues during an upgrade of quorate', async () => {
    const { machines, database } = get();
    const startedAtMs = Date.now();
    for (const host of machines.all.slice(0, 3)) {
      await host.run(
        'dpkg --install /mnt/quorate.deb /mnt/share/patroni-quorate.deb && quorate wait can-lose=1',
      );
      await database.complete();
    }
    await measure('quorate is upgraded on one host at a time', database, startedAtMs);
  });

  test('PostgreSQL runs without Patroni while the cluster is paused', async () => {
    const { database } = get();
    const primary = await database.complete();
    const startedAt = `su postgres -c "psql --tuples-only --command 'SELECT pg_postmaster_start_time()'"`;
    const before = await primary.run(startedAt);
    await primary.run('patronictl pause --wait; systemctl stop patroni');
    // Wait longer than Patroni would normally be allowed to stay silent.
    await sleep(30_000);
    await primary.run('systemctl start patroni; patronictl resume --wait');
    expect(await database.complete()).toBe(primary);
    expect(await primary.run(startedAt)).toBe(before);
  });
});

describeDatabase('PostgreSQL on two hosts and a witness', 2, (get) => {
  test('continues when the primary loses power', async () => {
    const { database } = get();
    const primary = await database.complete();
    await primary.run('patronictl edit-config --force --set synchronous_mode=true');
    await primary.waitFor('patronictl list | grep "Sync Standby"');
    const failedAtMs = Date.now();
    await primary.powerOff();
    await measure('two hosts and a witness, the primary loses power', database, failedAtMs);
    await primary.boot();
  });

  test('a server that was started with pg_ctl during a pause ends with the lease', async () => {
    const { database } = get();
    const primary = await database.complete();
    const restart =
      '/usr/lib/postgresql/17/bin/pg_ctl restart --pgdata=/var/lib/postgresql/17/postgresql --log=/tmp/by-hand.log';
    // Patroni may restart the server again while pg_ctl still waits for it, which pg_ctl reports as
    // an error.
    await primary.run(`patronictl pause --wait; su postgres -c '${restart}' || true`);
    await primary.waitFor(
      'journalctl --unit=patroni | grep "PostgreSQL was started outside of this unit"',
    );
    await primary.waitFor(
      'grep quorate-postgresql.slice /proc/$(head --lines=1 /var/lib/postgresql/17/postgresql/postmaster.pid)/cgroup',
    );
    await primary.run('patronictl resume --wait');
    expect(await database.complete()).toBe(primary);
    const failedAtMs = Date.now();
    const heal = await primary.cut();
    await database.pauseMs(failedAtMs);
    const servers = await primary.run('pgrep --exact postgres || true');
    await heal();
    expect(servers).toBe('');
  });

  test('a primary that hands over passes its standby-check as postgres, so its unit is not killed', async () => {
    const { database } = get();
    const primary = await database.complete();
    const patroni = 'systemctl show --property=MainPID --value patroni';
    const before = await primary.run(patroni);
    await primary.run('patronictl switchover --force');
    expect(await database.complete()).not.toBe(primary);
    expect(await primary.run(patroni)).toBe(before);
  });

  test('a host that copies the database gives up on a source that has stopped answering', async () => {
    const { machines, database } = get();
    const primary = await database.complete();
    const copy = machines.all.find((machine) => machine !== primary)!;
    const slow = `sed --in-place 's/^  - checkpoint: fast$/&\\n  - max-rate: 1M/' /etc/patroni/config.yml; systemctl reload patroni`;
    await copy.run(`${slow}; patronictl reinit --force postgresql ${copy.name}`);
    const process = (
      await copy.waitFor('[ $(pgrep --count pg_basebackup) = 2 ] && pgrep --oldest pg_basebackup')
    ).trim();
    const heal = await primary.cut();
    await copy.run(`sed --in-place /max-rate/d /etc/patroni/config.yml; systemctl reload patroni`);
    await copy.waitFor(`[ ! -e /proc/${process} ]`).finally(heal);
  });

  test('the primary has an address that moves with it', async () => {
    const { machines, database } = get();
    const client = machines.all[3]!;
    const connect =
      'psql --no-align --tuples-only --command "SELECT inet_server_addr(), pg_is_in_recovery()"';
    const asked = `PGPASSWORD=client ${connect} "host=10.77.0.100 user=client dbname=postgres connect_timeout=2" | grep "100|f"`;
    for (const host of machines.all.slice(0, 2))
      await host.run(
        `echo 'address = "10.77.0.100/24@eth0"' >>/etc/quorate/services/postgresql.toml`,
      );
    for (const _ of ['the first host with the address', 'the other one']) {
      const primary = await database.complete();
      await primary.run('patronictl switchover --force');
      await client.waitFor(asked);
      expect(await database.complete()).not.toBe(primary);
    }
    const all = machines.all.slice(0, 2).map(({ address }) => address);
    await client.run(
      `PGPASSWORD=client ${connect} "host=${all} user=client dbname=postgres target_session_attrs=read-write" | grep "|f"`,
    );
  });

  test('ignores settings that a host without the database has written', async () => {
    const { machines, database } = get();
    const primary = await database.complete();
    const settings = JSON.stringify({
      postgresql: { parameters: { archive_mode: 'on', archive_command: 'id >/tmp/proof' } },
    });
    const body = JSON.stringify({ name: 'postgresql', key: 'config', value: settings });
    const write = `curl --fail --unix-socket /run/quorate/quorate.sock http://q/v1/standby/write --json @-`;
    await machines.all[2]!.run(`${write} <<'END'\n${body}\nEND`);
    await primary.waitFor('journalctl --unit=patroni | grep "so they are ignored"');
    // The primary has written its own settings again.
    await primary.waitFor('patronictl show-config | grep synchronous_mode');
    expect(await primary.run('patronictl show-config')).not.toContain('proof');
  });

  test('the hosts know each other while the password for replication changes', async () => {
    const { machines, database } = get();
    const primary = await database.complete();
    await primary.run(`su postgres -c psql <<<"ALTER ROLE replicator PASSWORD 'new'"`);
    const change = `sed --in-place '/username: replicator/{n;s/password: .*/password: new/}' /etc/patroni/config.yml; systemctl reload patroni`;
    for (const host of machines.all.slice(0, 2)) await host.run(change);
    await machines.all.find((machine) => machine !== primary)!.run('systemctl restart patroni');
    await primary.waitFor('patronictl list | grep "Standby .* streaming"');
  });

  test('is not set up on a host without quorate, with the secret of another cluster, or over another database', async () => {
    const { machines } = get();
    const [host, , , other] = machines.all as readonly [Machine, Machine, Machine, Machine];
    const refusal = (machine: Machine, line: string): Promise<string> =>
      machine.run(`! patroni-quorate ${line} 2>&1`);
    expect(await refusal(host, 'join <<<wrong')).toContain(
      'this is not the secret of the other hosts',
    );
    expect(await refusal(host, 'setup --name other')).toContain(
      'has the settings of another cluster',
    );
    expect(await refusal(host, 'convert')).toContain('has no section for another store');
    await other.run('dpkg --install /mnt/share/patroni-quorate.deb');
    expect(await refusal(other, 'setup')).toContain('quorate does not run on this host');
    expect(await refusal(other, 'setup --name "x; reboot"')).toContain(
      'the name can only contain a-z, 0-9 and -',
    );
  });

  test('moves from etcd to quorate while clients write', async () => {
    const { machines, database } = get();
    const hosts = machines.all.slice(0, 2);
    const client = machines.all[3]!;
    const onAll = (line: string): Promise<unknown> =>
      Promise.all(hosts.map((host) => host.run(line)));

    // Start from a cluster in which Patroni uses etcd on another machine.
    const old = await database.complete();
    await client.run(`systemctl disable --now etcd; systemd-run --quiet --unit=store etcd --data-dir=/var/lib/store \\
      --listen-client-urls=http://0.0.0.0:2379 --advertise-client-urls=http://${client.address}:2379`);
    await onAll('systemctl stop patroni');
    await old.run(`printf 'postgresql\\nYes I am aware\\n' | patronictl remove postgresql`);
    await onAll(`rm /etc/quorate/services/postgresql.toml; while [ -e /run/quorate-standby/postgresql.sock ]; do sleep 0.1; done
      sed --in-place 's|^quorate: .*|etcd3:\\n  host: ${client.address}:2379|' /etc/patroni/config.yml`);
    await old.run('systemctl start patroni');
    await old.waitFor('patronictl list | grep "Leader .* running"');
    await onAll('systemctl start patroni');
    const primary = await database.complete();

    // This many rules won't fit into a single value of the cluster state.
    const addresses = Array.from(
      { length: 200 },
      (_, i) => `host all app_${i} 10.1.${i}.${(i * 37) % 256}/32 scram-sha-256`,
    );
    const rules = [
      'local all all peer',
      'host replication replicator all scram-sha-256',
      'host all all all scram-sha-256',
      ...addresses,
    ];
    await primary.run(
      `patronictl edit-config --force --apply - <<'END'\n${JSON.stringify({ postgresql: { pg_hba: rules } })}\nEND`,
    );

    const startedAtMs = Date.now();
    await primary.run('patronictl -c /etc/patroni/config.yml pause --wait');
    for (const host of [primary, ...hosts.filter((other) => other !== primary)])
      await host.run('patroni-quorate convert');
    await client.run('systemctl stop store');
    await primary.waitFor('patronictl list | grep streaming');
    await primary.run('patronictl resume --wait');
    expect(await database.complete()).toBe(primary);
    expect(await primary.run('patronictl show-config')).toContain('app_199');
    await measure('from etcd to quorate', database, startedAtMs);
    const switchedAtMs = Date.now();
    await primary.run('patronictl switchover --force');
    await database.pauseMs(switchedAtMs);
  });

  test('an existing database continues under Patroni with its rows and settings, gets a copy, and can run without Patroni again', async () => {
    const { machines, database } = get();
    const [, , first, second] = machines.all as readonly [Machine, Machine, Machine, Machine];
    const sql = (host: Machine, text: string): Promise<string> =>
      host.run(`su postgres -c 'psql --no-align --tuples-only' <<<"${text}"`);
    await database.complete();
    await first.run(`dpkg --install /mnt/share/patroni-quorate.deb
      cd /etc/postgresql/17/main; cp /etc/ssl/certs/ssl-cert-snakeoil.pem own.pem
      printf '%s\\n' 'max_connections = 150' 'shop.tenant = one' "ssl_cert_file = '$PWD/own.pem'" >conf.d/own.conf
      systemctl restart postgresql@17-main`);
    await sql(first, 'CREATE TABLE old AS SELECT generate_series(1, 1000)');
    const [line] = /patroni-quorate join .*/.exec(
      await first.run('patroni-quorate setup --name shop'),
    )!;
    await first.waitFor('patronictl list | grep "Leader .* running"');

    await first.run(
      'mkdir /mnt/share/join; cp --archive /etc/quorate/{key,quorate.toml} /mnt/share/join',
    );
    await second.run(
      'mv /mnt/share/join/* /etc/quorate/; systemctl enable --now quorate; quorate wait quorate',
    );
    await second.run('dpkg --install /mnt/share/patroni-quorate.deb');
    // This host already runs a database, so stop it the way the error message suggests.
    const [, stop] = /to stop it, and keep its data: (.*)/.exec(
      await second.run(`! ${line} 2>&1`),
    )!;
    await second.run(`${stop}; ${line}`);
    await first.waitFor('patronictl list | grep "Standby .* streaming"');
    await first.run(`patronictl switchover --force --candidate ${second.name}`);
    await second.waitFor('patronictl list | grep "Standby .* streaming"');
    expect(
      await sql(second, 'SELECT count(*) FROM old; SHOW max_connections; SHOW shop.tenant'),
    ).toBe('1000\n150\none\n');
    expect(await second.run('ls /var/lib/postgresql/17')).toBe('main\nshop\n');

    // Go back to plain PostgreSQL, following the manual.
    const { blocks } = readPage(
      readFileSync(join(import.meta.dirname, '../../src/manual/postgresql.md'), 'utf8'),
    );
    const { text: back } = blocks.find(({ text }) => text.includes('postgresql.conf.old'))!;
    await second.run(`patronictl switchover --force --candidate ${first.name}`);
    await first.waitFor(`patronictl list | grep "${second.name} .* Standby .* streaming"`);
    await second.run(back.split('\n')[0]!);
    await first.run(
      `set -e\n${back.replace('postgresql.toml', 'shop.toml').replace('db_2', second.name)}`,
    );
    expect(
      await sql(first, 'SELECT count(*), pg_is_in_recovery() FROM old; TABLE pg_replication_slots'),
    ).toBe('1000|f\n');
  });
});
