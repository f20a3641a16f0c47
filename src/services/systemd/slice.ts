// The cgroup of a service. All its processes are in `quorate-NAME.slice`, so it can be killed without systemd.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CGROUPS } from './paths.ts';
import { escapeUnitName } from './systemd.ts';

export class Slice {
  readonly name: string;
  readonly path: string;

  /** `containers`: selects the nested slice for containers. */
  constructor(service: string, part?: 'containers') {
    const whole = `quorate-${escapeUnitName(service)}`;
    this.name = part === undefined ? `${whole}.slice` : `${whole}-${part}.slice`;
    this.path = join(
      CGROUPS,
      'quorate.slice',
      `${whole}.slice`,
      part === undefined ? '' : this.name,
    );
  }

  get hasProcesses(): boolean {
    try {
      return readFileSync(join(this.path, 'cgroup.events'), 'latin1').includes('populated 1');
    } catch {
      // systemd creates the cgroup with the first process, and may remove it at any time.
      return false;
    }
  }

  /** Kills all processes. systemd can start a command of the unit afterwards, such as ExecStopPost=, so repeat this until the unit has ended. */
  kill(): void {
    try {
      writeFileSync(join(this.path, 'cgroup.kill'), '1', { flag: 'r+' });
    } catch {
      // The cgroup does not exist: systemd may remove it at any time.
    }
  }
}
