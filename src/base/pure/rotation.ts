/** A set that hands out its items in round-robin order. */
export class Rotation<Item> extends Set<Item> {
  /** Returns up to `count` items from the front, and moves them to the back. */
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
