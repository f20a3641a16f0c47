// Collects samples of quorate, its baseline and a peer, and prints their medians side by side.

import { median } from '../../test/simulator/membership/figures.ts';
import { rounded } from './say.ts';

/** `now` is this checkout, and `before` the one given with --baseline. */
export type Column = 'peer' | 'before' | 'now';

/** Something that is measured, and where its figures go. */
export interface Contender {
  readonly name: string;
  readonly column: Column;
}

interface Row {
  peerName: string;
  readonly samples: Record<Column, number[]>;
}

export class Comparison {
  /** By label, in the order of their first sample. */
  readonly #rows = new Map<string, Row>();

  add(label: string, { name, column }: Contender, sample: number): void {
    const row = this.#rows.get(label) ?? {
      peerName: '',
      samples: { peer: [], before: [], now: [] },
    };
    if (column === 'peer') row.peerName = name;
    row.samples[column].push(sample);
    this.#rows.set(label, row);
  }

  /** Columns without any figure are left out. */
  print(title: string): void {
    const header = [title, 'peer', 'before', 'now', 'before/peer', 'now/peer', 'now/before'];
    const rows = [...this.#rows].map(([label, row]) => [label, ...cellsOf(row)]);
    const lines = [header, ...rows];
    const widths = header.map((_, i) => Math.max(...lines.map((cells) => cells[i]!.length)));
    const shown = [...header.keys()].filter((i) => rows.some((cells) => cells[i] !== ''));
    for (const cells of lines) {
      const padded = shown.map((i) =>
        i === 0 ? cells[i]!.padEnd(widths[i]!) : cells[i]!.padStart(widths[i]!),
      );
      process.stdout.write(`${padded.join('  ').trimEnd()}\n`);
    }
    process.stdout.write('\n');
  }
}

function cellsOf({ peerName, samples }: Row): string[] {
  const peer = medianOf(samples.peer);
  const before = medianOf(samples.before);
  const now = medianOf(samples.now);
  return [
    peer === null ? '' : `${peerName} ${rounded(peer)}`,
    before === null ? '' : rounded(before),
    now === null ? '' : rounded(now),
    ratio(before, peer),
    ratio(now, peer),
    ratio(now, before),
  ];
}

function medianOf(samples: readonly number[]): number | null {
  return samples.length === 0 ? null : median(samples);
}

function ratio(value: number | null, reference: number | null): string {
  return value === null || reference === null ? '' : `${(value / reference).toFixed(2)}×`;
}
