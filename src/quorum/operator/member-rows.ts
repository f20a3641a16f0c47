// Caches the rows of the member list (member-views.ts) as of the last step, sorted by name.
// `MemberEvents` needs them to tell what has changed. Readers share them too, so that each doesn't
// have to build up to 10,000 rows of its own.
//
// Even scanning 10,000 rows takes 20 ms, and several callers keep asking for subsets of them, such
// as the unstable members. So we also cache each such *selection*, and update it row by row.

import { assert } from '../../base/pure/assert.ts';
import type { MemberMatcher, MemberRow } from '../view-types.ts';

/** Selections are never evicted, so this limit catches a caller that keeps creating matchers. */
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
 * Replaces the row for `name` in `sorted`, or removes it if the new row is null or doesn't match.
 */
export function updateSelection(
  sorted: MemberRow[],
  matches: MemberMatcher,
  name: string,
  row: MemberRow | null,
): void {
  const index = positionOf(sorted, name);
  const oldCount = sorted[index]?.name === name ? 1 : 0;
  if (row !== null && matches(row)) sorted.splice(index, oldCount, row);
  else if (oldCount > 0) sorted.splice(index, oldCount);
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
