// Counts network errors by name, since throwing them would help nobody. A name is made up of fixed
// words and OS error codes, never of received bytes, so the map can't grow without bound.

export class Counters {
  readonly #counts = new Map<string, number>();

  get all(): ReadonlyMap<string, number> {
    return this.#counts;
  }

  count(name: string): void {
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + 1);
  }
}
