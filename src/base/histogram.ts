// A histogram as Prometheus defines it: fixed buckets that only ever count up.

export class Histogram {
  /** Each bucket counts all values up to its bound, including those in lower buckets. */
  readonly buckets: readonly { readonly upperBound: number; count: number }[];
  count = 0;
  sum = 0;

  constructor(upperBounds: readonly number[]) {
    this.buckets = upperBounds.map((upperBound) => ({ upperBound, count: 0 }));
  }

  observe(value: number): void {
    this.count += 1;
    this.sum += value;
    for (const bucket of this.buckets) {
      if (value <= bucket.upperBound) bucket.count += 1;
    }
  }
}
