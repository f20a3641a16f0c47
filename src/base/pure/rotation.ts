/** A set whose items take turns. */
export class Rotation<Item> extends Set<Item> {
  /** Returns up to `count` items, starting with the one that has waited longest. */
  next(count: number): Item[] {
    const items: Item[] = [];
    for (const item of this) {
      if (items.length >= count) break;
      items.push(item);
    }
    for (const item of items) {
      this.delete(item);
      this.add(item);
    }
    return items;
  }
}
