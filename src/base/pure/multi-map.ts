// A map from each key to a set of items. The member list uses such maps to look up members.

const EMPTY: ReadonlySet<never> = new Set();

export class MultiMap<Key, Item> {
  readonly #sets = new Map<Key, Set<Item>>();

  keys(): Iterable<Key> {
    return this.#sets.keys();
  }

  get(key: Key): ReadonlySet<Item> {
    return this.#sets.get(key) ?? EMPTY;
  }

  add(key: Key, item: Item): void {
    const group = this.#sets.get(key);
    if (group === undefined) this.#sets.set(key, new Set([item]));
    else group.add(item);
  }

  delete(key: Key, item: Item): void {
    const group = this.#sets.get(key);
    group?.delete(item);
    if (group?.size === 0) this.#sets.delete(key);
  }
}
