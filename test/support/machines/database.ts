// Runs PostgreSQL under Patroni on machines, with clients that write continuously. The clients log
// every acknowledged write, so a test can check that none was lost and that two hosts never
// accepted writes at once, and can measure how long writes were unavailable.

import { chmodSync, copyFileSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { command } from '../netlab/command.ts';
import type { Machine, Machines } from './index.ts';

/** The machine options that a database needs. */
export const DATABASE_MACHINES = {
  suite: 'trixie',
  packages: ['etcd-server', 'patroni', 'postgresql', 'python3-etcd'],
} as const;

/** Debian's packages start etcd and an empty database, so we get rid of those first. */
const INSTALL =
  'pg_dropcluster --stop 17 main; systemctl disable --now etcd; dpkg --install /mnt/share/patroni-quorate.deb';

const SECRET = 'abcdefghijkmnpqrstuvwxyz23';

/** Writes on the host itself without waiting for a replica, so only fencing can stop it. */
const LOCAL_WRITER = `[Service]
User=postgres
ExecStart=/usr/bin/python3 /mnt/share/writer.py '/mnt/share/writes/%H local' "options='-c synchronous_commit=local'"
Restart=always
[Install]
WantedBy=multi-user.target`;

const SCHEMA = `CREATE TABLE writes (writer text, number bigint);
CREATE ROLE client LOGIN PASSWORD 'client';
GRANT INSERT ON writes TO client;`;

/** No takeover is faster than this. A quicker switch means that both hosts accepted writes. */
const CHANGE_MS_MIN = 200;
const COMPLETE_MS_MAX = 180_000;

interface Write {
  readonly host: string;
  readonly isLocal: boolean;
  readonly beganAtMs: number;
  readonly acknowledgedAtMs: number;
  readonly id: string;
}

interface PatroniMember {
  readonly Member: string;
  readonly Role: string;
  readonly State: string;
  readonly TL: number;
}

export class Database {
  readonly #machines: Machines;
  readonly #client: Machine;
  readonly #directory: string;
  #hosts: readonly Machine[] = [];

  /** `client` runs the clients. It is not one of the hosts. */
  constructor(machines: Machines, client: Machine) {
    this.#machines = machines;
    this.#client = client;
    this.#directory = join(machines.share, 'writes');
    mkdirSync(this.#directory);
    chmodSync(this.#directory, 0o777);
    copyFileSync(join(import.meta.dirname, 'writer.py'), join(machines.share, 'writer.py'));
  }

  /** Resolves once the clients are writing and every replica has caught up. */
  async create(hosts: readonly Machine[]): Promise<void> {
    const [built] = (
      await command(['node', 'scripts/package.mjs', 'patroni', '--output', this.#machines.share])
    )
      .trim()
      .split('\n');
    copyFileSync(built!, join(this.#machines.share, 'patroni-quorate.deb'));
    // All hosts try to create the database, and one succeeds.
    await Promise.all(hosts.map((host) => this.#install(host)));
    this.#hosts = hosts;
    await sql(await this.complete(), SCHEMA);
    for (const host of hosts) await this.#startWriters(host);
  }

  /** Sets up a host with a new disk. */
  async add(host: Machine): Promise<void> {
    await this.#install(host);
    await this.#startWriters(host);
  }

  async #install(host: Machine): Promise<void> {
    await host.run(`${INSTALL}; patroni-quorate join <<<${SECRET}`);
  }

  async #startWriters(host: Machine): Promise<void> {
    for (const number of [1, 2]) {
      await this.#client.run(`systemctl is-active --quiet ${host.name}-${number} || systemd-run --quiet --unit=${host.name}-${number} \\
        python3 /mnt/share/writer.py '/mnt/share/writes/${host.name} ${number}' 'host=${host.address} user=client password=client'`);
    }
    await host.run(
      `cat >/etc/systemd/system/writer.service <<'END'\n${LOCAL_WRITER}\nEND\nsystemctl enable --now writer`,
    );
  }

  /** Waits until these hosts have all the data and one of them is the primary, and returns it. */
  async complete(hosts = this.#hosts): Promise<Machine> {
    const deadlineMs = performance.now() + COMPLETE_MS_MAX;
    while (true) {
      const members = await this.#members(hosts);
      const leader = hosts.find(({ name }) =>
        members.some((member) => member.Member === name && member.Role === 'Leader'),
      );
      const isComplete = (host: Machine): boolean =>
        members.some(
          ({ Member, Role, State, TL }) =>
            Member === host.name &&
            (Role === 'Leader'
              ? State === 'running'
              : /Standby/.test(Role) && State === 'streaming') &&
            members.every(
              (other) => other.TL === TL || !hosts.some(({ name }) => name === other.Member),
            ),
        );
      if (leader !== undefined && hosts.every(isComplete)) return leader;
      if (performance.now() > deadlineMs) {
        throw new Error(`the database did not become complete: ${JSON.stringify(members)}`);
      }
      await new Promise((resolve) => setTimeout(resolve, 500));
    }
  }

  /** The host that accepted the most recent client write. */
  async primary(): Promise<Machine> {
    const last = this.#writes().findLast(({ isLocal }) => !isLocal)!;
    return this.#hosts.find(({ name }) => name === last.host)!;
  }

  async printLogs(): Promise<void> {
    for (const host of this.#hosts) {
      const log = await host
        .run(
          'patronictl list; journalctl --unit="quorate*" --unit=patroni --output=short-precise --lines=150',
        )
        .catch(String);
      process.stderr.write(`${host.name}:\n${log}\n`);
    }
  }

  /** The member list from the first of these hosts that answers. */
  async #members(hosts: readonly Machine[]): Promise<readonly PatroniMember[]> {
    for (const host of hosts) {
      const text = await host.run('timeout 10 patronictl list --format json').catch(() => null);
      if (text !== null) return JSON.parse(text);
    }
    return [];
  }

  /**
   * The longest gap between acknowledged writes since `sinceMs`. Watches for at least `watchMs`,
   * and until the clients are writing again.
   */
  async pauseMs(sinceMs: number, watchMs = 10_000): Promise<number> {
    const deadlineMs = performance.now() + COMPLETE_MS_MAX;
    while (performance.now() < deadlineMs) {
      const times = this.#writes()
        .filter(({ isLocal, acknowledgedAtMs }) => !isLocal && acknowledgedAtMs > sinceMs - 1000)
        .map(({ acknowledgedAtMs }) => acknowledgedAtMs);
      const pauses = times.slice(1).map((time, i) => ({ endMs: time, ms: time - times[i]! }));
      const longest = pauses.reduce((a, b) => (b.ms > a.ms ? b : a), {
        endMs: Number.POSITIVE_INFINITY,
        ms: 0,
      });
      const isPauseOver = Date.now() - longest.endMs > 2000 && Date.now() - times.at(-1)! < 1000;
      if (isPauseOver && Date.now() - sinceMs > watchMs) return longest.ms;
      await new Promise((resolve) => setTimeout(resolve, 200));
    }
    throw new Error('no client could write any more');
  }

  /** Acknowledged client writes that are missing from the database. */
  async lost(): Promise<readonly string[]> {
    const acknowledged = this.#writes().filter(({ isLocal }) => !isLocal);
    const primary = await this.complete();
    const stored = new Set(
      (await sql(primary, `SELECT writer || ' ' || number FROM writes`)).split('\n'),
    );
    return acknowledged.map(({ id }) => id).filter((id) => !stored.has(id));
  }

  /** Switches between hosts so quick that both must have been accepting writes. */
  overlaps(): readonly string[] {
    const writes = this.#writes();
    return writes.slice(1).flatMap((write, i) => {
      const before = writes[i]!;
      const ms = write.beganAtMs - before.acknowledgedAtMs;
      return write.host === before.host || ms >= CHANGE_MS_MIN
        ? []
        : [`${write.id} on ${write.host}, ${ms} ms after ${before.id} on ${before.host}`];
    });
  }

  /** Discards the log of this host's local writer. */
  async forgetLocalWrites(host: Machine): Promise<void> {
    rmSync(join(this.#directory, `${host.name} local`));
    await host.run('systemctl restart writer');
  }

  /** All writes, in the order they were acknowledged. */
  #writes(): readonly Write[] {
    return readdirSync(this.#directory)
      .flatMap((file) => {
        const [host, number] = file.split(' ') as [string, string];
        const lines = readFileSync(join(this.#directory, file), 'latin1').split('\n').slice(0, -1);
        return lines.map((line) => {
          const [began, acknowledged] = line.split(' ') as [string, string];
          const id = `/mnt/share/writes/${file} ${began}`;
          return {
            host,
            isLocal: number === 'local',
            beganAtMs: Number(began) / 1e6,
            acknowledgedAtMs: Number(acknowledged) / 1e6,
            id,
          };
        });
      })
      .sort((a, b) => a.acknowledgedAtMs - b.acknowledgedAtMs);
  }
}

function sql(host: Machine, text: string): Promise<string> {
  return host.run(
    `su postgres -c 'psql --quiet --no-align --tuples-only --set ON_ERROR_STOP=1' <<'END'\n${text}\nEND`,
  );
}
