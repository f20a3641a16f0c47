// A service's *slice*, `quorate-NAME.slice`: the systemd unit whose cgroup holds the service's
// processes. Through that cgroup, we can kill them all even if systemd doesn't answer.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Refusal } from '../../base/pure/refusal.ts';
import { CGROUPS } from './paths.ts';
import { escapeUnitName, systemctl } from './systemctl.ts';

export class Slice {
  readonly name: string;
  /** The directory of the slice's cgroup. */
  readonly path: string;

  /** With `part` set to 'containers', this is the nested slice for the service's containers. */
  constructor(service: string, part?: 'containers') {
    const prefix = `quorate-${escapeUnitName(service)}`;
    this.name = part === undefined ? `${prefix}.slice` : `${prefix}-${part}.slice`;
    this.path = join(
      CGROUPS,
      'quorate.slice',
      `${prefix}.slice`,
      part === undefined ? '' : this.name,
    );
  }

  get hasProcesses(): boolean {
    try {
      return readFileSync(join(this.path, 'cgroup.events'), 'latin1').includes('populated 1');
    } catch {
      // The cgroup doesn't exist yet, or systemd has removed it.
      return false;
    }
  }

  /** Starts the slice in a new cgroup. Returns why that failed, or null. */
  async recreate(): Promise<Refusal> {
    // systemd only removes the old cgroup when it stops an active slice. But an inactive slice can
    // have a cgroup too, which systemd created for an enabled unit. To remove the cgroup in either
    // case, we start the slice, and then stop it.
    for (const verb of existsSync(this.path) ? ['start', 'stop'] : []) {
      const problem = await systemctl([verb, this.name]);
      if (problem !== null) return problem;
    }
    // systemctl reports success even if the cgroup was busy and couldn't be removed.
    if (existsSync(this.path)) return `systemd did not remove ${this.path}`;
    return systemctl(['start', this.name]);
  }

  /**
   * Kills all processes in the slice. systemd may then start another command of the service's unit,
   * such as ExecStopPost=, so repeat this until the unit has ended.
   */
  kill(): void {
    try {
      writeFileSync(join(this.path, 'cgroup.kill'), '1', { flag: 'r+' });
    } catch {
      // Usually, there is no cgroup. systemd may remove it at any time.
    }
  }
}
