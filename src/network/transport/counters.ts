// Counts network errors by name instead of throwing them. Names consist of fixed words and error codes of the operating system,
// never of received bytes, so their number is bounded.

export class Counters {
  readonly #counts = new Map<string, number>();

  get all(): ReadonlyMap<string, number> {
    return this.#counts;
  }

  count(name: string): void {
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + 1);
  }
}
