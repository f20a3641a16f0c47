// A map from keys to sets, for the indexes of the member list.

const EMPTY: ReadonlySet<never> = new Set();

export class Groups<Key, Item> {
  readonly #groups = new Map<Key, Set<Item>>();

  keys(): Iterable<Key> {
    return this.#groups.keys();
  }

  get(key: Key): ReadonlySet<Item> {
    return this.#groups.get(key) ?? EMPTY;
  }

  add(key: Key, item: Item): void {
    const group = this.#groups.get(key);
    if (group === undefined) this.#groups.set(key, new Set([item]));
    else group.add(item);
  }

  delete(key: Key, item: Item): void {
    const group = this.#groups.get(key);
    group?.delete(item);
    if (group?.size === 0) this.#groups.delete(key);
  }
}
