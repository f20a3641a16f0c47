// Counts what is alive in a V8 heap snapshot. Unlike the heap's size, counts show even a small leak,
// and say what has leaked.

interface HeapSnapshot {
  readonly snapshot: { readonly meta: { node_fields: string[]; node_types: [string[]] } };
  /** The fields of all objects in a row. Each begins with the indexes of its type and its name. */
  readonly nodes: readonly number[];
  readonly strings: readonly string[];
}

/** The other types are V8's own, and grow as it optimizes the code. */
const COUNTED_TYPES = /^(object|closure|.*string)$/;

/** Objects are counted by their class, and the rest by their type, such as `closure`. */
export function countObjects(snapshotJson: string): Map<string, number> {
  const { snapshot, nodes, strings }: HeapSnapshot = JSON.parse(snapshotJson);
  const [types] = snapshot.meta.node_types;
  const counts = new Map<string, number>();
  for (let i = 0; i < nodes.length; i += snapshot.meta.node_fields.length) {
    const type = types[nodes[i]!]!;
    if (!COUNTED_TYPES.test(type)) continue;
    const kind = type === 'object' ? strings[nodes[i + 1]!]! : type;
    counts.set(kind, (counts.get(kind) ?? 0) + 1);
  }
  return counts;
}
