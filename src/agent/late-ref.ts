// A reference that is filled in during startup, to break a dependency cycle.
//
// For example, the lease registry sends commands through the driver, and the driver tells the
// registry when to stop its workloads. The registry is built first, so it reaches the driver
// through a `LateRef`.

import { assert } from '../quorum/index.ts';

export class LateRef<T> {
  #value: T | null = null;

  get isSet(): boolean {
    return this.#value !== null;
  }

  get(): T {
    assert(this.#value !== null, 'a component is only used after startup has connected it');
    return this.#value;
  }

  set(value: T): void {
    assert(this.#value === null, 'a component is connected only once');
    this.#value = value;
  }
}
