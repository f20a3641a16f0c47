// Full Debian machines with systemd and quorate's .deb installed, for tests that need a real
// system: units, packages, reboots and power failures.
//
//   describeMachines('a database', () => {
//     test('moves when its host fails', async () => {
//       const machines = await newMachines(3, { packages: ['redis-server'] });
//       const [m1, m2] = machines.all;
//       await machines.createCluster();
//       await m1!.run('systemctl start redis-server');
//       await m1!.powerOff();
//       await m2!.waitFor('systemctl is-active redis-server');
//     });
//   });
//
// A *machine* is a container: it shares the real kernel, but has its own namespaces, cgroup and
// disk. Disks live in memory, and survive a simulated power failure. Three scripts do the work:
// - prepare.sh builds the disk image and the package, and caches them in .cache/machines. The first
//   build takes about a minute. Each combination of `packages` gets its own image.
// - disks.sh installs the package, and keeps the disks mounted until the machines are closed.
// - boot.sh starts systemd on a machine.
//
// Machine m1 has the address 10.77.0.1, m2 has 10.77.0.2, and so on. The machines of a set can only
// reach each other, so several sets can run at once. Each machine sees the directory
// `machines.share` at /mnt/share, and the package at /mnt/quorate.deb.

import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, beforeEach, describe, onTestFailed, onTestFinished } from 'vitest';
import { type Argv, command, commandSync } from '../netlab/command.ts';
import { type LiftFault, Netlab, netlabObstacle } from '../netlab/index.ts';
import { until } from '../until.ts';

/** Returns the directory in which disk images and packages for this architecture are cached. */
const cacheDirectoryFor = (architecture = ''): string =>
  join(import.meta.dirname, '..', '..', '..', '.cache', `machines${architecture}`);
const scriptPath = (name: string): string => join(import.meta.dirname, name);

export interface MachinesOptions {
  /** The Debian release. The default is bookworm. */
  readonly suite?: 'bookworm' | 'trixie';
  /**
   * Runs arm64 machines. On other hardware they are emulated, which makes them ten times slower.
   */
  readonly architecture?: 'arm64';
  /** Debian packages that are installed on all machines. */
  readonly packages?: readonly string[];
  /**
   * If true, each disk starts as a copy of the real host, minus its services, and the machines use
   * the real host's Node. No disk image has to be built, so such machines are fast enough for `npm
   * test`. `suite` and `packages` are ignored.
   */
  readonly areCopies?: boolean;
}

/** Returns the reason why machines can't be created on this host, or null if they can. */
function machinesObstacle({
  suite = 'bookworm',
  architecture,
  areCopies = false,
}: MachinesOptions = {}): string | null {
  const networkObstacle = netlabObstacle();
  if (networkObstacle !== null) return networkObstacle;
  if (!existsSync(join(cgroupRoot(), 'cgroup.procs'))) {
    return 'cgroup version 2 is not mounted here';
  }
  const requiredPrograms = areCopies
    ? ['dpkg-deb', '/lib/systemd/systemd', 'dbus-daemon']
    : ['dpkg-deb', 'debootstrap'];
  const missingPrograms = requiredPrograms.filter(
    (program) => !commandSync(['which', program]).isSuccess,
  );
  if (missingPrograms.length > 0) return `there is no ${missingPrograms.join(' and no ')}`;
  if (
    architecture === 'arm64' &&
    process.arch !== 'arm64' &&
    !existsSync('/proc/sys/fs/binfmt_misc/qemu-aarch64')
  ) {
    return 'programs for arm64 cannot run here; on Debian: apt install qemu-user-static';
  }
  if (areCopies || existsSync(join(cacheDirectoryFor(architecture), suite))) return null;
  const mirrorCheck = commandSync([
    'wget',
    '-q',
    '--spider',
    '-t1',
    '-T10',
    `http://deb.debian.org/debian/dists/${suite}/Release`,
  ]);
  return mirrorCheck.isSuccess
    ? null
    : 'deb.debian.org cannot be reached, and there is no disk image yet';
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

/** Boots machines that last for one test. If the test fails, their logs are printed. */
export async function newMachines(count: number, options?: MachinesOptions): Promise<Machines> {
  const machines = await Machines.open(count, options);
  // Print the logs here. `onTestFailed` would run too late, after the machines are closed.
  onTestFinished(async ({ task }) => {
    if (task.result?.state === 'fail') await machines.printLogs();
    await machines.close();
  });
  return machines;
}

/**
 * Returns machines that all tests of the enclosing `describeMachines` share. They boot before the
 * first test, and are closed after the last.
 */
export function sharedMachines(count: number, options?: MachinesOptions): Machines {
  const machines = new Machines(count);
  beforeAll(() => machines.boot(options), 900_000);
  beforeEach(() => onTestFailed(() => machines.printLogs()));
  afterAll(() => machines.close());
  return machines;
}

/** A set of machines on one network. Tests get it from `newMachines` or `sharedMachines`. */
export class Machines {
  readonly all: readonly Machine[];
  /**
   * What `boot` has set up, or null before `boot`. `disksProcess` runs disks.sh, which removes the
   * machines and their disks when we close its stdin.
   */
  #booted: (SharedResources & { readonly disksProcess: ChildProcess }) | null = null;

  constructor(count: number) {
    this.all = Array.from({ length: count }, (_, i) => new Machine(i + 1, () => this.#booted!));
  }

  /** Creates machines, and resolves when all of them have booted. The caller must close them. */
  static async open(count: number, options?: MachinesOptions): Promise<Machines> {
    const machines = new Machines(count);
    await machines.boot(options);
    return machines;
  }

  /**
   * The network between the machines, for injecting faults. `Netlab` calls m1 host 1, and so on.
   */
  get net(): Netlab {
    return this.#booted!.net;
  }

  /** The path of the .deb that is installed on the machines. */
  get deb(): string {
    return this.#booted!.deb;
  }

  /** The directory on the real host that every machine mounts at /mnt/share. */
  get share(): string {
    return this.#booted!.share;
  }

  /** Builds the image and the package if necessary, creates the network, and boots all machines. */
  async boot({
    suite = 'bookworm',
    architecture,
    packages = [],
    areCopies = false,
  }: MachinesOptions = {}): Promise<void> {
    const imageArgs = areCopies ? ['--this-host'] : [suite, ...packages];
    const prepareOutput = await command([
      'env',
      `ARCHITECTURE=${architecture ?? ''}`,
      scriptPath('prepare.sh'),
      cacheDirectoryFor(architecture),
      ...imageArgs,
    ]);
    const [image, deb] = prepareOutput.trim().split('\n') as [string, string];
    const directory = mkdtempSync(join(tmpdir(), 'quorate-machines-'));
    const cgroup = join(cgroupRoot(), `quorate-${process.pid}-${randomBytes(3).toString('hex')}`);
    // disks.sh runs detached, so that Ctrl-C can't kill it before it has cleaned up.
    const disksProcess = spawn(
      'unshare',
      ['--mount', scriptPath('disks.sh'), directory, cgroup, image, deb],
      {
        stdio: ['pipe', 'pipe', 'inherit'],
        detached: true,
      },
    );
    const disksReady = waitForFirstOutput(disksProcess);
    // We await this promise further down. A rejection before then mustn't count as unhandled.
    disksReady.catch(() => {});
    const net = await Netlab.open(this.all.length);
    this.#booted = {
      net,
      cgroup,
      image,
      deb,
      share: join(directory, 'share'),
      disks: join(directory, 'disks'),
      disksPid: disksProcess.pid!,
      disksProcess,
    };
    try {
      await disksReady;
      await Promise.all(this.all.map((machine) => machine.boot()));
    } catch (error) {
      await this.close();
      throw error;
    }
  }

  /**
   * Forms a cluster of three or more machines. Gives each the same key and `join` list, and starts
   * its agent. Resolves once the cluster can tolerate a failure.
   */
  async createCluster(machines = this.all): Promise<void> {
    const [first] = machines as [Machine, ...Machine[]];
    await first.run('quorate key new /mnt/share/key');
    const joinSetting = `join = ${JSON.stringify(machines.map(({ address }) => address))}`;
    const startScript = `cp /mnt/share/key /etc/quorate/key; echo '${joinSetting}' >>/etc/quorate/quorate.toml; systemctl enable --now quorate`;
    await Promise.all(machines.map((machine) => machine.run(startScript)));
    await first.run('rm /mnt/share/key');
    for (const machine of machines) {
      await machine.run(`quorate wait members=${machines.length} && quorate wait can-lose=1`);
    }
  }

  /** Prints the last 100 lines of each machine's journal to stderr. */
  async printLogs(): Promise<void> {
    for (const machine of this.all) {
      const log = await machine.run('journalctl --output=short-precise --lines=100').catch(String);
      process.stderr.write(`the log of ${machine.name}:\n${log}\n`);
    }
  }

  /** Kills the machines, and removes their disks and their network. */
  async close(): Promise<void> {
    if (this.#booted === null) return;
    const { disksProcess, net } = this.#booted;
    const ended = disksProcess.exitCode === null ? once(disksProcess, 'exit') : null;
    disksProcess.stdin?.end();
    await ended;
    await net.close();
  }
}

/** The resources that the machines of one set share. */
interface SharedResources {
  readonly net: Netlab;
  /** The parent directory of the machines' cgroups. */
  readonly cgroup: string;
  /** The root directory of the disk image. */
  readonly image: string;
  readonly deb: string;
  readonly share: string;
  /**
   * The directory that holds the disks. They are mounted in the private mount namespace of
   * disks.sh, so the directory looks empty from outside that namespace.
   */
  readonly disks: string;
  /** The pid of disks.sh, through which we enter its mount namespace. */
  readonly disksPid: number;
}

/** One machine of a set. Machine number 1 is named m1, and so on. */
export class Machine {
  readonly name: string;
  readonly #number: number;
  /** Returns the shared resources. It's a function because they don't exist until the set boots. */
  readonly #resources: () => SharedResources;
  /** The machine's systemd process, or null while the machine is off. */
  #systemd: { readonly pid: number; readonly ended: Promise<unknown> } | null = null;

  constructor(number: number, resources: () => SharedResources) {
    this.name = `m${number}`;
    this.#number = number;
    this.#resources = resources;
  }

  get address(): string {
    return this.#resources().net.addressOf(this.#number);
  }

  get #cgroup(): string {
    return join(this.#resources().cgroup, this.name);
  }

  get isOn(): boolean {
    return this.#systemd !== null;
  }

  /** systemd's process id, as seen from the test. */
  get pid(): number {
    if (this.#systemd === null) throw new Error(`${this.name} is off`);
    return this.#systemd.pid;
  }

  /** Runs a shell command as root and returns its stdout. On failure, throws with all output. */
  async run(script: string): Promise<string> {
    // Run the command in the machine's cgroup, so that `pause` freezes it too.
    const inShellCgroup = inCgroup(join(this.#cgroup, 'shell'));
    const [program, ...args] = [
      ...inShellCgroup,
      'nsenter',
      '--target',
      String(this.pid),
      '--all',
      ...BASH_PREFIX,
      script,
    ];
    const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'] });
    const closed = once(child, 'close');
    const [stdout, stderr] = await Promise.all([text(child.stdout), text(child.stderr)]);
    const [code] = await closed;
    if (code !== 0) {
      throw new Error(`on ${this.name}, this ended with ${code}: ${script}\n${stdout}${stderr}`);
    }
    return stdout;
  }

  /** Repeats a shell command until it succeeds, and returns its stdout. Throws on timeout. */
  async waitFor(script: string, timeoutMs = 60_000): Promise<string> {
    const deadlineMs = performance.now() + timeoutMs;
    while (true) {
      try {
        return await this.run(script);
      } catch (error) {
        if (performance.now() > deadlineMs) {
          throw new Error(`${this.name}: timed out after ${timeoutMs} ms`, { cause: error });
        }
      }
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
  }

  /**
   * Powers the machine on, and resolves once systemd has finished starting its units, even if some
   * have failed. The disk keeps its contents from the last boot.
   */
  async boot(): Promise<void> {
    const { net, image, deb, share, disks, disksPid } = this.#resources();
    const inDiskNamespace = ['nsenter', '--target', String(disksPid), '--mount'];
    const inNewNamespaces = ['unshare', '--mount', '--pid', '--uts', '--ipc', '--cgroup', '--fork'];
    const bootCommand = [
      scriptPath('boot.sh'),
      join(disks, this.name),
      this.name,
      image,
      deb,
      share,
    ];
    const [program, ...args] = [
      ...inCgroup(this.#cgroup),
      ...net.onHost(this.#number),
      ...inDiskNamespace,
      ...inNewNamespaces,
      ...bootCommand,
    ];
    const launcher = spawn(program, args, { stdio: ['ignore', 'pipe', 'inherit'], detached: true });
    const ended = once(launcher, 'exit');
    await waitForFirstOutput(launcher);
    // Each wrapper execs the next, so `launcher` is now the process `unshare --fork`. Its only
    // child is boot.sh, which execs systemd, so the child's pid is systemd's.
    this.#systemd = {
      pid: Number(readFileSync(`/proc/${launcher.pid}/task/${launcher.pid}/children`, 'utf8')),
      ended,
    };
    await this.run(
      'until systemctl is-system-running --wait 2>/dev/null | grep -E "running|degraded"; do sleep 0.1; done',
    );
  }

  /** Drops all packets between this machine and the others. Call the result to reconnect. */
  isolate(): Promise<LiftFault> {
    const { net } = this.#resources();
    const others = Array.from({ length: net.hostCount }, (_, i) => i + 1).filter(
      (number) => number !== this.#number,
    );
    return net.split([this.#number], others);
  }

  /** Runs `systemctl poweroff`, and waits until the machine is off. */
  async shutDown(timeoutMs: number): Promise<void> {
    let isOff = false;
    void this.#systemd!.ended.then(() => {
      isOff = true;
    });
    // The shutdown may kill this command before it returns.
    await this.run('systemctl poweroff').catch(() => {});
    await until(() => isOff, `${this.name} is off`, timeoutMs);
    await this.kill();
  }

  /** Simulates a power failure: everything stops at once, without sending another packet. */
  async powerOff(): Promise<void> {
    await this.pause();
    await this.#resources().net.powerCycle(this.#number);
    await this.kill();
  }

  /**
   * Kills all of the machine's processes. Unlike `powerOff`, this leaves its network stack up: the
   * kernel closes open connections, and the IP addresses stay.
   */
  async kill(): Promise<void> {
    if (this.#systemd === null) return;
    await command(['tee', join(this.#cgroup, 'cgroup.kill')], '1');
    await this.#systemd.ended;
    this.#systemd = null;
    // A cgroup can only be removed once it is empty. Processes outside the machine's pid namespace,
    // such as the `nsenter` that `run` starts, can take a moment longer to die than systemd. So we
    // retry.
    const removeScript =
      'for i in $(seq 100); do find "$0" -depth -type d -delete 2>/dev/null && exit; sleep 0.05; done; exit 1';
    await command(['sh', '-c', removeScript, this.#cgroup]);
  }

  /** Freezes all processes until `resume`. */
  async pause(): Promise<void> {
    await command(['tee', join(this.#cgroup, 'cgroup.freeze')], '1');
  }

  async resume(): Promise<void> {
    await command(['tee', join(this.#cgroup, 'cgroup.freeze')], '0');
  }

  /** Gives a powered-off machine a fresh disk, with quorate installed but not configured. */
  async wipe(): Promise<void> {
    const { disks, disksPid } = this.#resources();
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

/** A command prefix that runs one line of Bash, without inheriting the test's environment. */
const BASH_PREFIX = [
  'env',
  '--ignore-environment',
  'HOME=/root',
  'LANG=C.UTF-8',
  'PATH=/usr/sbin:/usr/bin:/sbin:/bin',
  'bash',
  '-c',
];

/**
 * Returns a command prefix that creates the cgroup `path` if necessary, and runs a command in it.
 * The prefix execs the command, so the pid that `spawn` returns is the command's own.
 */
function inCgroup(path: string): Argv {
  return ['sh', '-ec', 'mkdir -p "$0"; echo $$ >"$0/cgroup.procs"; exec "$@"', path];
}

/** Returns the mount point of cgroup version 2, or an empty string if it isn't mounted. */
function cgroupRoot(): string {
  return commandSync([
    'findmnt',
    '--noheadings',
    '--first-only',
    '--types=cgroup2',
    '--output=TARGET',
  ]).stdout.trim();
}

/**
 * Waits until `child` writes to stdout, which is how our scripts say that they are ready. Rejects
 * if it exits first.
 */
async function waitForFirstOutput(child: ChildProcess): Promise<void> {
  const ended = once(child, 'exit').then(([code]) => {
    throw new Error(`${child.spawnfile} ended with ${code}: the reason is printed above`);
  });
  await Promise.race([once(child.stdout!, 'data'), ended]);
  ended.catch(() => {});
}
