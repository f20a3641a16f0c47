// The cgroup of a service. All its processes are in `quorate-NAME.slice`, so it can be killed without systemd.

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { readText } from '../../base/text-file.ts';
import { CGROUPS } from './paths.ts';
import { escapeUnitName } from './systemd.ts';

const FREEZES_MS = 500;

export class Slice {
  readonly name: string;
  readonly path: string;

  /**
   * `containers`: selects the nested slice for containers. `freeze` freezes that slice, and not the cgroups of the containers: otherwise
   * the engine would consider them paused, and refuse a start or a health check at that moment.
   */
  constructor(service: string, part?: 'containers') {
    const whole = `quorate-${escapeUnitName(service)}`;
    this.name = part === undefined ? `${whole}.slice` : `${whole}-${part}.slice`;
    this.path = join(CGROUPS, 'quorate.slice', `${whole}.slice`, part === undefined ? '' : this.name);
  }

  get hasProcesses(): boolean {
    try {
      return readFileSync(join(this.path, 'cgroup.events'), 'latin1').includes('populated 1');
    } catch {
      // systemd creates the cgroup with the first process, and may remove it at any time.
      return false;
    }
  }

  /**
   * All processes stand still until `thaw`. This uses the cgroups inside of the slice, so that the lease unit can always kill the service through the
   * slice. Throws an Error if a process does not stop in time.
   */
  async freeze(): Promise<void> {
    for (const path of this.#inner) writeFileSync(join(path, 'cgroup.freeze'), '1', { flag: 'r+' });
    for (const endsAtMs = performance.now() + FREEZES_MS; !this.isFrozen; await pause(1))
      if (performance.now() > endsAtMs) throw new Error('its processes cannot be stopped for a copy: they wait for a disk');
  }

  thaw(): void {
    for (const path of this.#inner) {
      try {
        writeFileSync(join(path, 'cgroup.freeze'), '0', { flag: 'r+' });
      } catch {
        // It has been removed.
      }
    }
  }

  get isFrozen(): boolean {
    const inner = this.#inner;
    return inner.length > 0 && inner.every((path) => readText(join(path, 'cgroup.events')).includes('frozen 1'));
  }

  get #inner(): string[] {
    try {
      return readdirSync(this.path, { withFileTypes: true }).flatMap((entry) => (entry.isDirectory() ? [join(this.path, entry.name)] : []));
    } catch {
      return [];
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
