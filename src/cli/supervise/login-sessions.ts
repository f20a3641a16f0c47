// `su -` and `sudo -i` open a session: pam_systemd asks systemd to move the process to another cgroup, where it would outlive the service. In
// existing units, a module that does nothing has its place. Commands do not need this, because they run in a PID namespace.

import { execFile } from 'node:child_process';
import { existsSync, readdirSync, statSync } from 'node:fs';
import { propertiesOf } from '../units/systemd.ts';

interface Modules {
  readonly real: string;
  readonly harmless: string;
}

function findModules(): Modules | null {
  const libraries = ['/usr/lib64', '/usr/lib', ...readdirSync('/usr/lib').map((name) => `/usr/lib/${name}`)];
  const found = libraries.map((path) => `${path}/security`).find((path) => existsSync(`${path}/pam_systemd.so`));
  return found === undefined ? null : { real: `${found}/pam_systemd.so`, harmless: `${found}/pam_permit.so` };
}

/** The line for the drop-in of a unit. */
export function withoutSessions(): string {
  const modules = findModules();
  return modules === null ? '' : `BindReadOnlyPaths=-${modules.harmless}:${modules.real}\n`;
}

/** An upgrade of pam_systemd replaces its file, and the kernel then removes the mounts on it from the units that run. This repeats them. */
export class SessionGuard {
  #inode = 0;

  /** Call this often. `units`: those that run. */
  async look(units: () => readonly string[]): Promise<void> {
    const modules = findModules();
    const inode = modules === null ? 0 : inodeOf(modules.real);
    if (modules === null || inode === this.#inode) return;
    const found = await propertiesOf(units(), ['MainPID']);
    if (found === null) return;
    this.#inode = inode;
    const exposed = found.filter(({ MainPID }) => hasOwnMounts(MainPID) && inodeOf(`/proc/${MainPID}/root${modules.real}`) === inode);
    await Promise.all(exposed.map(({ MainPID }) => mountIn(MainPID, modules)));
  }
}

/** A unit that was started before pam_systemd was installed uses the mounts of the host, where logins need the real module. */
function hasOwnMounts(pid: string): boolean {
  const [own, host] = [pid, 'self'].map((one) => inodeOf(`/proc/${one}/ns/mnt`));
  return own !== 0 && own !== host;
}

/** Returns 0 if there is no such file. */
function inodeOf(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.ino ?? 0;
}

function mountIn(pid: string, { real, harmless }: Modules): Promise<void> {
  return new Promise((resolve) => {
    // The unit may have ended.
    execFile('nsenter', [`--mount=/proc/${pid}/ns/mnt`, 'mount', '--bind', harmless, real], { timeout: 10_000 }, () => resolve());
  });
}
