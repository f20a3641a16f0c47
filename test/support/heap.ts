// Counts what is alive in a V8 heap snapshot. Unlike the heap's size, counts show even a small
// leak, and say what has leaked.

/** The other types are V8's own, and grow as it optimizes the code. */
const COUNTED_TYPES = /^(object|closure|.*string)$/;

/**
 * Objects are counted by their class, and the rest by their type, such as `closure`. Leaves out
 * whatever only the `ignored` fields refer to, which are written as in `EventLog.#events`.
 */
export function countObjects(json: string, ignored: readonly string[] = []): Map<string, number> {
  const nodes = parseSnapshot(json);
  const counts = new Map<string, number>();
  const reached = new Set([nodes[0]!]);
  for (const { type, name, references } of reached) {
    const kind = type === 'object' ? name : type;
    if (COUNTED_TYPES.test(type)) counts.set(kind, (counts.get(kind) ?? 0) + 1);
    for (const { field, to } of references) {
      if (field === null || !ignored.includes(`${name}.${field}`)) reached.add(nodes[to]!);
    }
  }
  return counts;
}

interface HeapNode {
  readonly type: string;
  readonly name: string;
  readonly references: { readonly field: string | null; readonly to: number }[];
}

/** A snapshot has two lists of numbers: the nodes, root first, and their edges in that order. */
function parseSnapshot(json: string): HeapNode[] {
  const {
    snapshot: { meta },
    nodes,
    edges,
    strings,
  } = JSON.parse(json);
  const nodeLength = meta.node_fields.length;
  const parsed: HeapNode[] = [];
  let edge = 0;
  for (let node = 0; node < nodes.length; node += nodeLength) {
    const [type, name, _id, _size, edgeCount] = nodes.slice(node, node + nodeLength);
    const references = [];
    for (let i = 0; i < edgeCount; i++, edge += meta.edge_fields.length) {
      const edgeType = meta.edge_types[0][edges[edge]];
      const field = edgeType === 'property' ? strings[edges[edge + 1]] : null;
      if (edgeType !== 'weak') references.push({ field, to: edges[edge + 2] / nodeLength });
    }
    parsed.push({ type: meta.node_types[0][type], name: strings[name], references });
  }
  return parsed;
}
