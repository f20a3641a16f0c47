// Whole Debian machines with systemd, on which quorate is installed from its .deb. Tests use them for what needs a real system: units,
// packages, reboots and power failures.
//
//   describeMachines('a database', () => {
//     test('moves when its host fails', async () => {
//       const machines = await newMachines(3, { packages: ['redis-server'] });
//       const [m1, m2] = machines.all;
//       await machines.createCluster();
//       await m1!.run('systemctl start redis-server');
//       await m1!.powerOff();
//       await m2!.waitFor('systemctl is-active redis-server');
//
// Machines only reach each other: m1 is 10.77.0.1, m2 is 10.77.0.2, and so on. `machines.net` has more faults of the network than
// `machine.cut()`. Files are exchanged through `machines.share`, which is /mnt/share on all machines. The package
// is /mnt/quorate.deb.
// The disks are in memory. They survive a power failure, but not the end of the test.
//
// Several sets can run at the same time. The first test creates the image in .cache/machines, which takes about a minute. Each combination
// of `packages` has an image of its own.

import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, beforeEach, describe, onTestFailed, onTestFinished } from 'vitest';
import { type Argv, command, commandNow } from '../netlab/command.ts';
import { type Lift, Netlab, netlabObstacle } from '../netlab/index.ts';

/** Disk images and packages for this architecture. */
const cacheFor = (architecture = ''): string =>
  join(import.meta.dirname, '..', '..', '..', '.cache', `machines${architecture}`);
const script = (name: string): string => join(import.meta.dirname, name);

export interface MachinesOptions {
  /** The release of Debian. */
  readonly suite?: 'bookworm' | 'trixie';
  /** `arm64`: the machines are emulated, which takes ten times as long. */
  readonly architecture?: 'arm64';
  /** Debian packages that are installed on all machines. */
  readonly packages?: readonly string[];
  /**
   * The disks begin as a copy of this host, without its services, and quorate uses its Node. This needs no disk image, so it is fast enough
   * for `npm test`.
   */
  readonly areCopies?: boolean;
}

/** Null if machines can be created here. Otherwise, the reason why not. */
function machinesObstacle({
  suite = 'bookworm',
  architecture,
  areCopies = false,
}: MachinesOptions = {}): string | null {
  const lab = netlabObstacle();
  if (lab !== null) return lab;
  if (!existsSync(join(cgroupRoot(), 'cgroup.procs')))
    return 'cgroup version 2 is not mounted here';
  const needed = areCopies
    ? ['dpkg-deb', '/lib/systemd/systemd', 'dbus-daemon']
    : ['dpkg-deb', 'debootstrap'];
  const missing = needed.filter((program) => !commandNow(['which', program]).isDone);
  if (missing.length > 0) return `there is no ${missing.join(' and no ')}`;
  if (
    architecture === 'arm64' &&
    process.arch !== 'arm64' &&
    !existsSync('/proc/sys/fs/binfmt_misc/qemu-aarch64')
  )
    return 'programs for arm64 cannot run here; on Debian: apt install qemu-user-static';
  if (areCopies || existsSync(join(cacheFor(architecture), suite))) return null;
  const asked = commandNow([
    'wget',
    '-q',
    '--spider',
    '-t1',
    '-T10',
    `http://deb.debian.org/debian/dists/${suite}/Release`,
  ]);
  return asked.isDone ? null : 'deb.debian.org cannot be reached, and there is no disk image yet';
}

/** Like `describe`. The tests are skipped with a message if machines cannot be created here. */
export function describeMachines(
  title: string,
  tests: () => void,
  options?: MachinesOptions,
): void {
  const obstacle = machinesObstacle(options);
  if (obstacle !== null) process.stderr.write(`skipped: ${title}: ${obstacle}\n`);
  describe.skipIf(obstacle !== null)(title, tests);
}

/** Machines for one test. They are removed at its end. */
export async function newMachines(count: number, options?: MachinesOptions): Promise<Machines> {
  const machines = await Machines.open(count, options);
  // onTestFailed would run when the machines are gone.
  onTestFinished(async ({ task }) => {
    if (task.result?.state === 'fail') await machines.printLogs();
    await machines.close();
  });
  return machines;
}

/** Machines for all tests of a `describeMachines`. They boot before the first one. */
export function sharedMachines(count: number, options?: MachinesOptions): Machines {
  const machines = new Machines(count);
  beforeAll(() => machines.boot(options), 900_000);
  beforeEach(() => onTestFailed(() => machines.printLogs()));
  afterAll(() => machines.close());
  return machines;
}

export class Machines {
  readonly all: readonly Machine[];
  #booted: (SetUp & { readonly holder: ChildProcess }) | null = null;

  constructor(count: number) {
    this.all = Array.from({ length: count }, (_, i) => new Machine(i + 1, () => this.#booted!));
  }

  /** Resolves when all machines have booted. The caller must close them. */
  static async open(count: number, options?: MachinesOptions): Promise<Machines> {
    const machines = new Machines(count);
    await machines.boot(options);
    return machines;
  }

  get net(): Netlab {
    return this.#booted!.net;
  }

  get share(): string {
    return this.#booted!.share;
  }

  async boot({
    suite = 'bookworm',
    architecture,
    packages = [],
    areCopies = false,
  }: MachinesOptions = {}): Promise<void> {
    const from = areCopies ? ['--this-host'] : [suite, ...packages];
    const prepared = await command([
      'env',
      `ARCHITECTURE=${architecture ?? ''}`,
      script('prepare.sh'),
      cacheFor(architecture),
      ...from,
    ]);
    const [image, deb] = prepared.trim().split('\n') as [string, string];
    const directory = mkdtempSync(join(tmpdir(), 'quorate-machines-'));
    const cgroup = join(cgroupRoot(), `quorate-${process.pid}-${randomBytes(3).toString('hex')}`);
    // In a session of its own, so that Ctrl-C does not end it before it has cleaned up.
    const holder = spawn(
      'unshare',
      ['--mount', script('disks.sh'), directory, cgroup, image, deb],
      {
        stdio: ['pipe', 'pipe', 'inherit'],
        detached: true,
      },
    );
    const areDisksReady = firstOutput(holder);
    areDisksReady.catch(() => {});
    const net = await Netlab.open(this.all.length);
    this.#booted = {
      net,
      cgroup,
      image,
      deb,
      share: join(directory, 'share'),
      disks: join(directory, 'disks'),
      disksPid: holder.pid!,
      holder,
    };
    try {
      await areDisksReady;
      await Promise.all(this.all.map((machine) => machine.boot()));
    } catch (error) {
      await this.close();
      throw error;
    }
  }

  /** Creates a cluster of at least three machines as in `quorate help install`. Resolves when one of them may fail. */
  async createCluster(hosts = this.all): Promise<void> {
    const [first] = hosts as [Machine, ...Machine[]];
    await first.run('quorate key new /mnt/share/key');
    const join = `join = ${JSON.stringify(hosts.map(({ address }) => address))}`;
    const start = `cp /mnt/share/key /etc/quorate/key; echo '${join}' >>/etc/quorate/quorate.toml; systemctl enable --now quorate`;
    await Promise.all(hosts.map((machine) => machine.run(start)));
    await first.run('rm /mnt/share/key');
    for (const machine of hosts)
      await machine.run(`quorate wait members=${hosts.length} && quorate wait can-lose=1`);
  }

  async printLogs(): Promise<void> {
    for (const machine of this.all) {
      const log = await machine.run('journalctl --output=short-precise --lines=100').catch(String);
      process.stderr.write(`the log of ${machine.name}:\n${log}\n`);
    }
  }

  async close(): Promise<void> {
    if (this.#booted === null) return;
    const { holder, net } = this.#booted;
    const ended = holder.exitCode === null ? once(holder, 'exit') : null;
    holder.stdin?.end();
    await ended;
    await net.close();
  }
}

interface SetUp {
  readonly net: Netlab;
  readonly cgroup: string;
  readonly image: string;
  readonly deb: string;
  readonly share: string;
  readonly disks: string;
  /** A process that sees the disks. */
  readonly disksPid: number;
}

export class Machine {
  readonly name: string;
  readonly #number: number;
  /** Only known when the machines boot. */
  readonly #setUp: () => SetUp;
  #system: { readonly pid: number; readonly ended: Promise<unknown> } | null = null;

  constructor(number: number, setUp: () => SetUp) {
    this.name = `m${number}`;
    this.#number = number;
    this.#setUp = setUp;
  }

  get address(): string {
    return this.#setUp().net.addressOf(this.#number);
  }

  get #cgroup(): string {
    return join(this.#setUp().cgroup, this.name);
  }

  /** The process id of systemd, as the test sees it. */
  get pid(): number {
    if (this.#system === null) throw new Error(`${this.name} is off`);
    return this.#system.pid;
  }

  /** Runs a shell command as root, and returns its output. If it fails, the error contains all that it printed. */
  async run(line: string): Promise<string> {
    // Without this cgroup, the command would continue while the machine is paused.
    const inShell = inCgroup(join(this.#cgroup, 'shell'));
    const [program, ...args] = [
      ...inShell,
      'nsenter',
      '--target',
      String(this.pid),
      '--all',
      ...BASH,
      line,
    ];
    const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'] });
    const closed = once(child, 'close');
    const [stdout, stderr] = await Promise.all([text(child.stdout), text(child.stderr)]);
    const [code] = await closed;
    if (code !== 0)
      throw new Error(`on ${this.name}, this ended with ${code}: ${line}\n${stdout}${stderr}`);
    return stdout;
  }

  /** Repeats a shell command until it succeeds, and returns its output. */
  async waitFor(line: string, timeoutMs = 60_000): Promise<string> {
    const deadlineMs = performance.now() + timeoutMs;
    while (true) {
      try {
        return await this.run(line);
      } catch (error) {
        if (performance.now() > deadlineMs)
          throw new Error(`${this.name}: timed out after ${timeoutMs} ms`, { cause: error });
      }
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
  }

  /** Resolves when all units have started. The disk is as before the machine went off. */
  async boot(): Promise<void> {
    const { net, image, deb, share, disks, disksPid } = this.#setUp();
    const seesDisks = ['nsenter', '--target', String(disksPid), '--mount'];
    const namespaces = ['unshare', '--mount', '--pid', '--uts', '--ipc', '--cgroup', '--fork'];
    const init = [script('boot.sh'), join(disks, this.name), this.name, image, deb, share];
    const [program, ...args] = [
      ...inCgroup(this.#cgroup),
      ...net.onHost(this.#number),
      ...seesDisks,
      ...namespaces,
      ...init,
    ];
    const parent = spawn(program, args, { stdio: ['ignore', 'pipe', 'inherit'], detached: true });
    const ended = once(parent, 'exit');
    await firstOutput(parent);
    this.#system = {
      pid: Number(readFileSync(`/proc/${parent.pid}/task/${parent.pid}/children`, 'utf8')),
      ended,
    };
    await this.run(
      'until systemctl is-system-running --wait 2>/dev/null | grep -E "running|degraded"; do sleep 0.1; done',
    );
  }

  /** Drops all packets between this machine and the others, until the result is called. */
  cut(): Promise<Lift> {
    const { net } = this.#setUp();
    const others = Array.from({ length: net.hostCount }, (_, i) => i + 1).filter(
      (number) => number !== this.#number,
    );
    return net.split([this.#number], others);
  }

  /** Power failure: everything ends at once, without a last packet. */
  async powerOff(): Promise<void> {
    await this.pause();
    await this.#setUp().net.replace(this.#number);
    await this.kill();
  }

  /** Kills all processes. Unlike after a power failure, the kernel continues: it closes the connections, and keeps the addresses. */
  async kill(): Promise<void> {
    if (this.#system === null) return;
    await command(['tee', join(this.#cgroup, 'cgroup.kill')], '1');
    await this.#system.ended;
    this.#system = null;
    // Killed processes outside of its process namespace, such as a shell, can need a moment.
    const removal =
      'for i in $(seq 100); do find "$0" -depth -type d -delete 2>/dev/null && exit; sleep 0.05; done; exit 1';
    await command(['sh', '-c', removal, this.#cgroup]);
  }

  /** All processes stand still until `resume`. */
  async pause(): Promise<void> {
    await command(['tee', join(this.#cgroup, 'cgroup.freeze')], '1');
  }

  async resume(): Promise<void> {
    await command(['tee', join(this.#cgroup, 'cgroup.freeze')], '0');
  }

  /** Replaces the disk of a machine that is off by a new one, on which quorate is installed, but not configured. */
  async wipe(): Promise<void> {
    const { disks, disksPid } = this.#setUp();
    await command([
      'nsenter',
      '--target',
      String(disksPid),
      '--mount',
      'rm',
      '-rf',
      join(disks, this.name),
    ]);
  }
}

const BASH = [
  'env',
  '--ignore-environment',
  'HOME=/root',
  'LANG=C.UTF-8',
  'PATH=/usr/sbin:/usr/bin:/sbin:/bin',
  'bash',
  '-c',
];

/** A prefix for a command that runs it in this cgroup, with the same pid. */
function inCgroup(path: string): Argv {
  return ['sh', '-ec', 'mkdir -p "$0"; echo $$ >"$0/cgroup.procs"; exec "$@"', path];
}

function cgroupRoot(): string {
  return commandNow([
    'findmnt',
    '--noheadings',
    '--first-only',
    '--types=cgroup2',
    '--output=TARGET',
  ]).stdout.trim();
}

/** Waits until this process has written its first line. */
async function firstOutput(child: ChildProcess): Promise<void> {
  const ended = once(child, 'exit').then(([code]) => {
    throw new Error(`${child.spawnfile} ended with ${code}: the reason is printed above`);
  });
  await Promise.race([once(child.stdout!, 'data'), ended]);
  ended.catch(() => {});
}
