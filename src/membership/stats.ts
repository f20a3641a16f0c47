// Counts what gossip does, for operators. The protocol never reads these numbers.

/** Each row becomes the metric `quorate_NAME_total`, with this description. */
export const STATS = [
  ['probes', 'Probes that this agent has sent, including the push of each gossip round.'],
  ['missed_probes', 'Probes that were not answered in time.'],
  ['roll_calls', 'Roll calls that this agent has started or joined.'],
] as const;

type StatName = (typeof STATS)[number][0];

export class Stats {
  readonly #counts = new Map<StatName, number>();

  get(name: StatName): number {
    return this.#counts.get(name) ?? 0;
  }

  count(name: StatName): void {
    this.#counts.set(name, this.get(name) + 1);
  }
}
