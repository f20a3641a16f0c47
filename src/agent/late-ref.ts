// A reference that is filled in during startup.
//
// A few components need each other. For example, the lease registry sends commands through the
// driver, and the driver tells the registry when to stop its workloads. The component that is built
// first gets a `LateRef` to the other, so each call of `set` marks a dependency cycle.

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
