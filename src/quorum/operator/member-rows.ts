// The rows of the member list as of the last step, sorted by name. `MemberEvents` needs them to
// tell what has changed, and readers share them instead of building 10,000 rows of their own.
//
// Even a look at each of 10,000 rows takes 20 ms, and the check for problems asks five questions
// about them, such as who is unstable. So we also keep the answers, and update them row by row.

import { assert } from '../../base/pure/assert.ts';
import type { MemberMatcher, MemberRow } from '../view-types.ts';

const SELECTIONS_MAX = 16;

export const EVERY_ROW: MemberMatcher = () => true;

export class MemberRows {
  readonly #byName = new Map<string, MemberRow>();
  /** The rows that each matcher accepts. */
  readonly #selections = new Map<MemberMatcher, MemberRow[]>([[EVERY_ROW, []]]);

  get(name: string): MemberRow | undefined {
    return this.#byName.get(name);
  }

  /** Null removes the row. */
  set(name: string, row: MemberRow | null): void {
    if (row === null) this.#byName.delete(name);
    else this.#byName.set(name, row);
    for (const [matches, sorted] of this.#selections) updateSelection(sorted, matches, name, row);
  }

  /** Only the first call with each matcher walks the list. */
  select(matches: MemberMatcher): readonly MemberRow[] {
    const selection = this.#selections.get(matches) ?? this.select(EVERY_ROW).filter(matches);
    this.#selections.set(matches, selection);
    assert(this.#selections.size <= SELECTIONS_MAX, 'only long-lived matchers select rows');
    return selection;
  }
}

/** Puts a name's new row in place of its old one, if it matches. */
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

/** Where this name is, or where it would go. */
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
