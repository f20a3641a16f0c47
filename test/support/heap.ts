// Counts the live values in a V8 heap snapshot. Unlike the heap's size, counts reveal even a small
// leak, and say what has leaked.

/**
 * The types of heap node that we count. The others are mostly V8's internals, which grow as it
 * optimizes the code.
 */
const COUNTED_TYPES = /^(object|closure|.*string)$/;

/**
 * Counts the live values in the heap snapshot `json`. Objects are counted by their class, and other
 * values by their type, such as `closure`.
 *
 * `ignoredFields` has entries such as `EventLog.#events`. A value that is reachable only through
 * those fields isn't counted.
 */
export function countObjects(
  json: string,
  ignoredFields: readonly string[] = [],
): Map<string, number> {
  const nodes = parseSnapshot(json);
  const counts = new Map<string, number>();
  const reached = new Set([nodes[0]!]);
  // The loop also visits the nodes that it adds to the set.
  for (const { type, name, references } of reached) {
    const kind = type === 'object' ? name : type;
    if (COUNTED_TYPES.test(type)) counts.set(kind, (counts.get(kind) ?? 0) + 1);
    for (const { field, to } of references) {
      if (field === null || !ignoredFields.includes(`${name}.${field}`)) reached.add(nodes[to]!);
    }
  }
  return counts;
}

interface HeapNode {
  readonly type: string;
  readonly name: string;
  /**
   * The outgoing edges, except weak ones. `field` is the property's name, or null for other kinds
   * of edge. `to` is the index of the target node.
   */
  readonly references: { readonly field: string | null; readonly to: number }[];
}

/**
 * Returns the snapshot's nodes, starting with the root. V8 stores nodes and edges in two flat
 * arrays, with several numbers for each. The edges of the first node come first, then those of the
 * second, and so on.
 */
function parseSnapshot(json: string): HeapNode[] {
  const {
    snapshot: { meta },
    nodes,
    edges,
    strings,
  } = JSON.parse(json);
  const fieldsPerNode = meta.node_fields.length;
  const parsed: HeapNode[] = [];
  let edgeOffset = 0;
  for (let nodeOffset = 0; nodeOffset < nodes.length; nodeOffset += fieldsPerNode) {
    const [type, name, _id, _size, edgeCount] = nodes.slice(nodeOffset, nodeOffset + fieldsPerNode);
    const references = [];
    for (let i = 0; i < edgeCount; i++, edgeOffset += meta.edge_fields.length) {
      const edgeType = meta.edge_types[0][edges[edgeOffset]];
      const field = edgeType === 'property' ? strings[edges[edgeOffset + 1]] : null;
      if (edgeType !== 'weak') {
        references.push({ field, to: edges[edgeOffset + 2] / fieldsPerNode });
      }
    }
    parsed.push({ type: meta.node_types[0][type], name: strings[name], references });
  }
  return parsed;
}
