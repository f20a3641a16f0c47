// Records when services run on test machines. Tests use this to measure downtime, and to check that
// a service never ran on two machines at once.
//
// The test gives each service the command `/mnt/share/record NAME`, which appends a timestamp to a
// file every 10 ms. A *run* lasts from one start of the service until it stops. Each run has its
// own file, named after the service, the host and systemd's INVOCATION_ID. All machines share the
// real kernel's clock, so their timestamps are comparable.

import { chmodSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Machine, Machines } from './index.ts';

/** The script /mnt/share/record. It ignores SIGTERM, so stopping the service takes a SIGKILL. */
const RECORD_SCRIPT = `#!/bin/bash
trap '' TERM
# A pipe without data: \`read\` waits for it without starting a process.
exec 3<> <(:)
while echo "$EPOCHREALTIME"; do read -rt 0.01 -u 3; done >>"/mnt/share/runs/$1 $HOSTNAME $INVOCATION_ID"
`;
/**
 * A run counts as ended after this long without a timestamp. That is far more than the script's
 * 10 ms interval, to allow for a busy machine.
 */
const ENDED_AFTER_SILENCE_MS = 1000;

export interface Run {
  readonly host: string;
  /** The run's first timestamp, in Unix time. */
  readonly startedAtMs: number;
  /** The run's latest timestamp, in Unix time. */
  readonly lastAtMs: number;
}

/** Installs the `record` script in the machines' shared directory, and reads what it records. */
export class ServiceRuns {
  readonly #machines: Machines;
  readonly #directory: string;

  constructor(machines: Machines) {
    this.#machines = machines;
    this.#directory = join(machines.share, 'runs');
    mkdirSync(this.#directory);
    chmodSync(this.#directory, 0o777);
    writeFileSync(join(machines.share, 'record'), RECORD_SCRIPT, { mode: 0o755 });
  }

  /** Returns the sorted names of all services that have run. */
  names(): readonly string[] {
    return [...new Set(readdirSync(this.#directory).map((file) => file.split(' ')[0]!))].sort();
  }

  /** Returns the service's runs, oldest first. */
  of(service: string): readonly Run[] {
    return readdirSync(this.#directory)
      .filter((file) => file.startsWith(`${service} `))
      .map((file) => {
        const times = readFileSync(join(this.#directory, file), 'latin1').split('\n').slice(0, -1);
        if (times.length === 0) return null;

        const startedAtMs = Number(times[0]) * 1000;
        const lastAtMs = Number(times.at(-1)) * 1000;
        return { host: file.split(' ')[1]!, startedAtMs, lastAtMs };
      })
      .filter((run) => run !== null)
      .sort((a, b) => a.startedAtMs - b.startedAtMs);
  }

  /**
   * Returns the machine of the service's latest run, or null if that run has ended or the service
   * has never run.
   */
  holderOf(service: string): Machine | null {
    const latestRun = this.of(service).at(-1);
    if (latestRun === undefined || latestRun.lastAtMs < Date.now() - ENDED_AFTER_SILENCE_MS) {
      return null;
    }
    return this.#machines.all.find(({ name }) => name === latestRun.host)!;
  }

  /**
   * Waits until the service has a run in progress that started after the Unix time `afterMs`, and
   * returns that run's machine. Throws after 90 seconds.
   */
  async waitForStart(service: string, afterMs = 0): Promise<Machine> {
    const deadlineMs = performance.now() + 90_000;
    while (performance.now() < deadlineMs) {
      const holder = this.holderOf(service);
      if (holder !== null && this.of(service).at(-1)!.startedAtMs > afterMs) return holder;
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
    throw new Error(
      `no machine has started ${service}; its runs: ${JSON.stringify(this.of(service))}`,
    );
  }

  /** Discards a service's recorded runs. */
  forget(service: string): void {
    for (const file of readdirSync(this.#directory)) {
      if (file.startsWith(`${service} `)) rmSync(join(this.#directory, file));
    }
  }

  /** Returns a message for each run that started before an earlier run of its service had ended. */
  overlaps(): readonly string[] {
    return this.names().flatMap((service) => {
      const runs = this.of(service);
      return runs
        .slice(1)
        .map((run, i) => {
          const lastToEnd = runs
            .slice(0, i + 1)
            .reduce((latest, other) => (other.lastAtMs > latest.lastAtMs ? other : latest));
          const overlapMs = Math.round(lastToEnd.lastAtMs - run.startedAtMs);
          return overlapMs < 0
            ? null
            : `${service} ran on ${lastToEnd.host} and ${run.host} at once, for ${overlapMs} ms`;
        })
        .filter((overlap) => overlap !== null);
    });
  }
}
