// Decides which tags are published when several sources set the same name, or when there are more
// tags than the limits allow. host-tags.ts describes the sources.
//
// Requests that would conflict are refused (tag-refusals.ts), but that isn't enough. Suppose an
// application fills all 32 slots, and the operator then adds a tag to the settings. Refusing that
// tag would let any program block a reload, or keep the agent from starting. So we hand out room in
// order of rank, and drop one of the application's tags.

import type { Refusal } from '../../base/pure/refusal.ts';
import { utf8Bytes } from '../../base/pure/text.ts';
import { validateTagList } from '../../membership/index.ts';

/**
 * The sources of tags, from the highest rank to the lowest. `admin` and `application` tags both
 * have a TTL, and differ in the socket that they were set through.
 */
const RANKS = ['settings', 'stored', 'admin', 'application'] as const;

export interface TagEntry {
  readonly name: string;
  readonly value: string;
  readonly rank: (typeof RANKS)[number];
}

/** What became of a tag: it won, lost to another tag of the same name, or didn't fit. */
export type Placement = 'chosen' | 'overridden' | 'no-room';

/**
 * Returns the placement of each entry. `entries` must be ordered oldest first. Within a rank, older
 * tags get room first, and the newest value of a name wins.
 */
export function placeTags(entries: readonly TagEntry[]): Map<TagEntry, Placement> {
  const placements = new Map<TagEntry, Placement>();
  const chosen = new Map<string, TagEntry>();
  let reserved = new Map<string, string>();
  for (const entry of entries.toSorted((a, b) => RANKS.indexOf(a.rank) - RANKS.indexOf(b.rank))) {
    const rival = chosen.get(entry.name);
    if (rival !== undefined && rival.rank !== entry.rank) {
      placements.set(entry, 'overridden');
      continue;
    }
    if (needsMoreRoom(reserved, entry)) {
      const next = new Map(reserved).set(entry.name, entry.value);
      if (validateTagList([...next]) !== null) {
        placements.set(entry, 'no-room');
        continue;
      }
      reserved = next;
    }
    if (rival !== undefined) placements.set(rival, 'overridden');
    placements.set(entry, 'chosen');
    chosen.set(entry.name, entry);
  }
  return placements;
}

/** Returns why these tags don't all fit within the limits, or null if they do. */
export function validateRoom(entries: readonly TagEntry[]): Refusal {
  const reserved = new Map<string, string>();
  for (const entry of entries) {
    if (needsMoreRoom(reserved, entry)) reserved.set(entry.name, entry.value);
  }
  return validateTagList([...reserved]);
}

/**
 * Whether this entry has a new name, or a longer value than we have `reserved` room for. A name
 * needs room for its longest value, since any of its values may be the last to expire.
 */
function needsMoreRoom(reserved: ReadonlyMap<string, string>, { name, value }: TagEntry): boolean {
  const longest = reserved.get(name);
  return longest === undefined || utf8Bytes(value) > utf8Bytes(longest);
}
