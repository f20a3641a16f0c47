// A service with data that numbers its rows (numbered-rows.py), and the proof that it lost none: each row that its clients know is in the data of the
// next run, or in `kept` on the host that wrote it.

import { copyFileSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { Machine, Machines } from './index.ts';

const SCRIPT = 'numbered-rows.py';

interface Run {
  readonly host: string;
  readonly startedAtMs: number;
  /** The last row that it found at its start. */
  readonly from: number;
  /** The last row that its client knows. */
  readonly to: number;
  readonly lastAtMs: number;
}

export class NumberedRows {
  readonly data: string;
  readonly #machines: Machines;
  readonly #runs: string;
  readonly #paused = new Set<number>();

  constructor(machines: Machines, data: string) {
    this.data = data;
    this.#machines = machines;
    this.#runs = join(machines.share, 'runs');
    mkdirSync(this.#runs, { recursive: true });
    copyFileSync(join(import.meta.dirname, SCRIPT), join(machines.share, SCRIPT));
  }

  get command(): string {
    return `exec python3 /mnt/share/${SCRIPT} run ${this.data} /mnt/share/runs`;
  }

  /** In the order of their starts. */
  get runs(): readonly Run[] {
    const all = readdirSync(this.#runs).flatMap((file) => {
      const lines = readFileSync(join(this.#runs, file), 'latin1').split('\n').slice(0, -1);
      if (lines.length < 2) return [];
      const [[from = 0, startedAtMs = 0], [to = 0, lastAtMs = 0]] = [lines[0]!, lines.at(-1)!].map((line) =>
        line.split(' ').map(Number),
      ) as [number[], number[]];
      return [{ host: file.split(' ')[0]!, startedAtMs, from, to, lastAtMs }];
    });
    return all.sort((a, b) => a.startedAtMs - b.startedAtMs);
  }

  /** Resolves when it runs, and was started after this time. */
  async started(afterMs = 0, timeoutMs = 60_000): Promise<Machine> {
    for (
      const endsAtMs = performance.now() + timeoutMs;
      performance.now() < endsAtMs;
      await new Promise((resolve) => setTimeout(resolve, 50))
    ) {
      const last = this.runs.at(-1);
      if (last !== undefined && last.startedAtMs > afterMs && last.lastAtMs > Date.now() - 500)
        return this.#machines.all.find(({ name }) => name === last.host)!;
    }
    throw new Error(`no machine has started it after ${new Date(afterMs).toISOString()}: ${JSON.stringify(this.runs.slice(-4))}`);
  }

  /** A machine that stood still continues for a moment when it resumes, until its services are killed. */
  ignorePause(): void {
    this.#paused.add(this.runs.at(-1)!.startedAtMs);
  }

  /** Runs that wrote at the same time. */
  get overlaps(): readonly string[] {
    const runs = this.runs.filter(({ startedAtMs }) => !this.#paused.has(startedAtMs));
    return runs
      .slice(1)
      .flatMap((run, i) => (run.startedAtMs > runs[i]!.lastAtMs ? [] : [`${runs[i]!.host} and ${run.host}: ${run.startedAtMs}`]));
  }

  /** Rows that clients know, and that the next run did not have. */
  get lost(): readonly (Run & { readonly count: number; readonly forMs: number })[] {
    const { runs } = this;
    return runs.slice(0, -1).flatMap((run, i) => {
      const { from, startedAtMs } = runs[i + 1]!;
      return run.to <= from ? [] : [{ ...run, count: run.to - from, forMs: startedAtMs - run.lastAtMs }];
    });
  }

  /** The lost rows that are not in `kept` on their host, which must have got a copy since then. */
  async deleted(): Promise<readonly string[]> {
    const kept = new Map<string, readonly number[]>();
    for (const machine of this.#machines.all) {
      const check = `for i in /var/lib/quorate-data/${basename(this.data)}/kept/*/; do [ ! -d "$i" ] || python3 /mnt/share/${SCRIPT} check "$i"; done`;
      kept.set(machine.name, (await machine.run(check)).split('\n').filter(Boolean).map(Number));
    }
    return this.lost.flatMap(({ host, to, startedAtMs }) => {
      // If the next host failed as well, this one continued with its own rows.
      const later = this.runs.filter((run) => run.host === host && run.startedAtMs > startedAtMs).map(({ from }) => from);
      // The last row may have been written, but not acknowledged.
      return [...kept.get(host)!, ...later].some((last) => last === to || last === to + 1) ? [] : [`${host}: row ${to}`];
    });
  }
}
