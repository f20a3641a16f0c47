// Warns of an *outside copy*: a service's program that is running without its unit.
//
// Suppose nginx runs on host A, and host B is on standby. On B, `certbot --nginx` finds nginx
// stopped, and starts it directly. All looks well until A fails, and B's unit can't bind port 80.
// We recognize such a copy because it writes the unit's PID file, unlike other uses of the same
// program. We didn't start the copy, so we don't kill it.

import { readFile } from 'node:fs/promises';
import { basename } from 'node:path';
import type { Refusal } from '../../base/pure/refusal.ts';
import { outputOf, propertiesOf } from './systemctl.ts';

const POLL_INTERVAL_MS = 10_000;
/** The kernel truncates the name of a process to this length. */
const PROCESS_NAME_LENGTH_MAX = 15;

interface Copy {
  readonly program: string;
  readonly pid: number;
}

export class OutsideCopies {
  readonly #onFound: (warning: string) => void;
  readonly #copiesByUnit = new Map<string, Copy>();
  /** When the next poll is due. It is infinite while a poll is running, so polls can't overlap. */
  #nextPollAtMs = 0;

  constructor(onFound: (warning: string) => void) {
    this.#onFound = onFound;
  }

  /** Describes the copy that runs outside this unit, or returns null if we know of none. */
  warningAbout(unit: string): Refusal {
    const copy = this.#copiesByUnit.get(unit);
    return copy === undefined ? null : warningText(unit, copy);
  }

  /** Looks for outside copies of these units. Call this often, as it limits its own rate. */
  async poll(units: readonly string[]): Promise<void> {
    if (performance.now() < this.#nextPollAtMs) return;
    this.#nextPollAtMs = Number.POSITIVE_INFINITY;
    const unitProperties = await propertiesOf(units, ['Id', 'PIDFile', 'ExecStart']);
    for (const { Id, PIDFile, ExecStart } of unitProperties ?? []) {
      await this.#check(Id, basename(/ path=(\S+)/.exec(ExecStart)?.[1] ?? ''), PIDFile);
    }
    this.#nextPollAtMs = performance.now() + POLL_INTERVAL_MS;
  }

  async #check(unit: string, program: string, pidFile: string): Promise<void> {
    // When the unit fails to start, systemd deletes the PID file, although the outside copy still
    // runs. So once we have found a copy, we track it by its PID.
    const known = this.#copiesByUnit.get(unit);
    if (known !== undefined && (await isRunningOutside(unit, program, known.pid))) return;
    this.#copiesByUnit.delete(unit);

    const pid = pidFile === '' ? null : await readPid(pidFile);
    if (pid === null || !(await isRunningOutside(unit, program, pid))) return;
    this.#copiesByUnit.set(unit, { program, pid });
    this.#onFound(warningText(unit, { program, pid }));
  }
}

/**
 * Returns the PID in a PID file, or null. The file may be on a hung mount, or be a FIFO or a link
 * to a device, so reading it could block us. We let `dd` read it instead.
 */
async function readPid(path: string): Promise<number | null> {
  const text = await outputOf('dd', [`if=${path}`, 'iflag=nofollow,nonblock', 'count=1']);
  return Number.parseInt(text ?? '', 10) || null;
}

/**
 * Whether `pid` runs `program` outside the unit's cgroup. We compare the name because a stale PID
 * file may refer to any process.
 */
async function isRunningOutside(unit: string, program: string, pid: number): Promise<boolean> {
  try {
    const name = await readFile(`/proc/${pid}/comm`, 'utf8');
    const cgroups = await readFile(`/proc/${pid}/cgroup`, 'utf8');
    return (
      name.trimEnd() === program.slice(0, PROCESS_NAME_LENGTH_MAX) && !cgroups.includes(`/${unit}`)
    );
  } catch {
    return false;
  }
}

function warningText(unit: string, { program, pid }: Copy): string {
  return `${program} (PID ${pid}) is running outside ${unit}: stop it, or the unit may not start`;
}
