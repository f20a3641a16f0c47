// Services that record when they run. Each run appends a timestamp to its own file every 10 ms, so
// a test can check that a service never ran on two machines at once, and measure its downtime.

import { chmodSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Machine, Machines } from './index.ts';

/** `/mnt/share/record NAME` ignores TERM, so only a KILL ends it. */
const RECORD = `#!/bin/bash
trap '' TERM
# A pipe without data: \`read\` waits for it without starting a process.
exec 3<> <(:)
while echo "$EPOCHREALTIME"; do read -rt 0.01 -u 3; done >>"/mnt/share/runs/$1 $HOSTNAME $INVOCATION_ID"
`;
/** A run that has recorded nothing for this long has ended, even on a busy machine. */
const SILENT_MS = 1000;

export interface Run {
  readonly host: string;
  /** Unix time. */
  readonly startedAtMs: number;
  readonly lastAtMs: number;
}

export class ServiceRuns {
  readonly #machines: Machines;
  readonly #directory: string;

  constructor(machines: Machines) {
    this.#machines = machines;
    this.#directory = join(machines.share, 'runs');
    mkdirSync(this.#directory);
    chmodSync(this.#directory, 0o777);
    writeFileSync(join(machines.share, 'record'), RECORD, { mode: 0o755 });
  }

  /** All services that have run. */
  names(): readonly string[] {
    return [...new Set(readdirSync(this.#directory).map((file) => file.split(' ')[0]!))].sort();
  }

  /** The service's runs, oldest first. */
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

  /** The machine that is running the service now. */
  holderOf(service: string): Machine | null {
    const last = this.of(service).at(-1);
    if (last === undefined || last.lastAtMs < Date.now() - SILENT_MS) return null;
    return this.#machines.all.find(({ name }) => name === last.host)!;
  }

  /** Waits for a live run of the service that started after `afterMs`. */
  async started(service: string, afterMs = 0): Promise<Machine> {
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

  /** Describes every case of one service running twice at the same time. */
  overlaps(): readonly string[] {
    return this.names().flatMap((service) => {
      const runs = this.of(service);
      return runs
        .slice(1)
        .map((run, i) => {
          const before = runs
            .slice(0, i + 1)
            .reduce((latest, other) => (other.lastAtMs > latest.lastAtMs ? other : latest));
          const ms = Math.round(before.lastAtMs - run.startedAtMs);
          return ms < 0
            ? null
            : `${service} ran on ${before.host} and ${run.host} at once, for ${ms} ms`;
        })
        .filter((overlap) => overlap !== null);
    });
  }
}
