// Caches the rows of the member list (member-views.ts), sorted by name. `MemberEvents` updates the
// cache, and uses it to tell what has changed. The cache also saves each reader from building up to
// 10,000 rows.
//
// Several callers keep asking for a *selection* of the rows, such as the unstable members. Scanning
// 10,000 rows takes 20 ms, so we also cache each selection, and update it row by row.

import { assert } from '../../base/pure/assert.ts';
import type { MemberMatcher, MemberRow } from '../view-types.ts';

/**
 * The maximum number of cached selections. We never evict one, so a caller that passed a new
 * matcher each time would leak memory.
 */
const SELECTIONS_MAX = 16;

export const EVERY_ROW: MemberMatcher = () => true;

export class MemberRows {
  readonly #byName = new Map<string, MemberRow>();
  /** The rows that each matcher accepts. */
  readonly #selections = new Map<MemberMatcher, MemberRow[]>([[EVERY_ROW, []]]);

  get(name: string): MemberRow | undefined {
    return this.#byName.get(name);
  }

  /** Stores a row, or removes it if `row` is null, and updates every selection. */
  set(name: string, row: MemberRow | null): void {
    if (row === null) this.#byName.delete(name);
    else this.#byName.set(name, row);
    for (const [matches, sorted] of this.#selections) updateSelection(sorted, matches, name, row);
  }

  /**
   * Returns the rows that `matches` accepts. Pass the same function every time, because it is the
   * cache key. Only the first call with it scans the list.
   */
  select(matches: MemberMatcher): readonly MemberRow[] {
    const selection = this.#selections.get(matches) ?? this.select(EVERY_ROW).filter(matches);
    this.#selections.set(matches, selection);
    assert(this.#selections.size <= SELECTIONS_MAX, 'only long-lived matchers select rows');
    return selection;
  }
}

/**
 * Inserts or replaces the row for `name` in `sorted`. Removes it if `row` is null or doesn't match.
 */
export function updateSelection(
  sorted: MemberRow[],
  matches: MemberMatcher,
  name: string,
  row: MemberRow | null,
): void {
  const index = positionOf(sorted, name);
  const deleteCount = sorted[index]?.name === name ? 1 : 0;
  if (row !== null && matches(row)) sorted.splice(index, deleteCount, row);
  else if (deleteCount > 0) sorted.splice(index, deleteCount);
}

/** Returns the index of the row with this name, or the index at which to insert it. */
function positionOf(sorted: readonly MemberRow[], name: string): number {
  let low = 0;
  let high = sorted.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (sorted[middle]!.name < name) low = middle + 1;
    else high = middle;
  }
  return low;
}
