// A reference that is filled in during startup.
//
// A few components really do need each other. The lease registry sends commands through the driver,
// for example, and the driver tells the registry when to stop its workloads. Whichever is built
// first gets one of these, so that each cycle is visible where it is closed.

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
