// A seeded random number generator. The agent seeds it randomly. The simulator uses a known seed,
// so that every run can be replayed.

export class Random {
  #a: number;
  #b: number;
  #c: number;
  #d: number;

  constructor(seed: number) {
    // splitmix32 expands the seed to the 128 bits of state.
    let s = seed | 0;
    const next = (): number => {
      s = (s + 0x9e3779b9) | 0;
      let t = s ^ (s >>> 16);
      t = Math.imul(t, 0x21f0aaad);
      t ^= t >>> 15;
      t = Math.imul(t, 0x735a2d97);
      return (t ^ (t >>> 15)) >>> 0;
    };
    this.#a = next();
    this.#b = next();
    this.#c = next();
    this.#d = next() | 1;
  }

  /** Returns 32 random bits, using the xoshiro128** algorithm. */
  uint32(): number {
    const product = Math.imul(this.#b, 5);
    const result = Math.imul((product << 7) | (product >>> 25), 9) >>> 0;
    const t = this.#b << 9;
    this.#c ^= this.#a;
    this.#d ^= this.#b;
    this.#b ^= this.#c;
    this.#a ^= this.#d;
    this.#c ^= t;
    this.#d = (this.#d << 11) | (this.#d >>> 21);
    return result;
  }

  /** Returns a number in [0, 1). */
  unit(): number {
    return this.uint32() / 4294967296;
  }

  /** Returns an integer in [0, bound). */
  below(bound: number): number {
    return Math.floor(this.unit() * bound);
  }

  between(fromIncluded: number, toExcluded: number): number {
    return fromIncluded + this.unit() * (toExcluded - fromIncluded);
  }

  chance(probability: number): boolean {
    return this.unit() < probability;
  }

  /** Shuffles the first `count` items in place (Fisher-Yates). */
  shuffle(items: Uint32Array, count: number): void {
    for (let i = count - 1; i > 0; i--) {
      const j = this.below(i + 1);
      const swapped = items[i]!;
      items[i] = items[j]!;
      items[j] = swapped;
    }
  }

  /** Yields 0 to `count` - 1 in random order. It is lazy, so taking only a few is cheap. */
  *permutation(count: number): Generator<number> {
    const swapped = new Map<number, number>();
    for (let i = 0; i < count; i++) {
      const j = i + this.below(count - i);
      yield swapped.get(j) ?? j;
      swapped.set(j, swapped.get(i) ?? i);
    }
  }

  /** Returns the same order as `permutation`, and is quicker if you need all the numbers. */
  fullPermutation(count: number): Uint32Array {
    const items = new Uint32Array(count).map((_, i) => i);
    for (let i = 0; i < count; i++) {
      const j = i + this.below(count - i);
      const swapped = items[i]!;
      items[i] = items[j]!;
      items[j] = swapped;
    }
    return items;
  }

  /** Returns up to `count` different items in random order, without scanning the list. */
  sample<Item>(items: ArrayLike<Item>, count: number): Item[] {
    const picked: Item[] = [];
    const takenAscending: number[] = [];
    while (picked.length < Math.min(count, items.length)) {
      // Pick the n-th of the remaining items, then skip the taken ones to find its index.
      const rank = this.below(items.length - picked.length);
      let skipped = 0;
      while (skipped < picked.length && takenAscending[skipped]! <= rank + skipped) skipped += 1;
      takenAscending.splice(skipped, 0, rank + skipped);
      picked.push(items[rank + skipped]!);
    }
    return picked;
  }

  /** Returns 128 random bits as 32 hex digits, the format of our ids. */
  hexId(): string {
    let text = '';
    for (let i = 0; i < 4; i++) text += this.uint32().toString(16).padStart(8, '0');
    return text;
  }
}
