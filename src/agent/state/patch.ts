// Computes and applies *patches*, which describe how the agent's saved state differs from its
// previous version. The state log (state-log.ts) stores one patch for each write.
//
// A new state shares its unchanged parts with the old one, and neither is ever modified, so `===`
// tells us which parts to skip. In this example, the patch stores only x, and refers to a and c as
// ranges of the old array:
//
//   old:    { id: 1, locks: [a, b, c] }
//   next:   { id: 1, locks: [a, x, c] }
//   patch:  { fields: { locks: { items: [[0, 1], { value: x }, [2, 3]] } } }
//
// Patches don't depend on what a field means, so an older agent can replay a log that has fields
// from a newer version.

export type Patch =
  | Replacement
  /** The same object, apart from these fields. */
  | { readonly fields: Readonly<Record<string, Patch>> }
  /** An array, pieced together from new items and ranges of the old one. */
  | { readonly items: readonly (Replacement | Range)[] };

/** A new value, stored in full. */
interface Replacement {
  readonly value: unknown;
}
/** A range of the old array that is kept. `end` is exclusive. */
type Range = [start: number, end: number];

/**
 * How far ahead we search for an item in the old array. The search for a new item always fails, so
 * without a limit each new item would cost a scan of the whole array. If the limit makes us
 * overlook an item, the patch is merely longer.
 */
const LOOKAHEAD_ITEMS = 256;

/**
 * Returns a patch that turns `old` into `next`. If an object's keys have changed, the patch stores
 * the whole object.
 */
export function createPatch(old: unknown, next: unknown): Patch {
  if (Array.isArray(old) && Array.isArray(next)) return { items: diffArrays(old, next) };
  if (!isObject(old) || !isObject(next) || !haveSameKeys(old, next)) return { value: next };

  const changedKeys = Object.keys(next).filter((key) => old[key] !== next[key]);
  return {
    fields: Object.fromEntries(changedKeys.map((key) => [key, createPatch(old[key], next[key])])),
  };
}

/** Returns the result of patching `old`, which isn't modified. Throws if the patch doesn't fit. */
export function applyPatch(old: unknown, patch: Patch): unknown {
  if ('value' in patch) return patch.value;
  if ('items' in patch && Array.isArray(old)) {
    return patch.items.flatMap((item) => (Array.isArray(item) ? old.slice(...item) : [item.value]));
  }
  if ('fields' in patch && isObject(old)) {
    const patchedFields = Object.entries(patch.fields).map(([key, fieldPatch]) => [
      key,
      applyPatch(old[key], fieldPatch),
    ]);
    return { ...old, ...Object.fromEntries(patchedFields) };
  }
  throw new Error('the patch does not fit the state');
}

/**
 * Describes `next` as ranges of `old` and new items. We only search forward in `old`: our arrays
 * are sorted, so their items never change order.
 */
function diffArrays(old: readonly unknown[], next: readonly unknown[]): (Replacement | Range)[] {
  const items: (Replacement | Range)[] = [];
  let oldIndex = 0;
  let nextIndex = 0;
  while (nextIndex < next.length) {
    const skippedCount = old.slice(oldIndex, oldIndex + LOOKAHEAD_ITEMS).indexOf(next[nextIndex]);
    if (skippedCount === -1) {
      items.push({ value: next[nextIndex] });
      nextIndex += 1;
      continue;
    }

    oldIndex += skippedCount;
    const start = oldIndex;
    while (nextIndex < next.length && old[oldIndex] === next[nextIndex]) {
      oldIndex += 1;
      nextIndex += 1;
    }
    items.push([start, oldIndex]);
  }
  return items;
}

/** Whether the JSON of both objects would have the same keys, in the same order. */
function haveSameKeys(a: Record<string, unknown>, b: Record<string, unknown>): boolean {
  const aKeys = storedKeys(a);
  const bKeys = storedKeys(b);
  return aKeys.length === bKeys.length && aKeys.every((key, i) => key === bKeys[i]);
}

/** Returns the keys that JSON would store, which are those whose values aren't undefined. */
function storedKeys(object: Record<string, unknown>): string[] {
  return Object.keys(object).filter((key) => object[key] !== undefined);
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
