// Decides which tags are published when their sources disagree, or want more than the limits allow.
//
// Requests that would conflict are refused (host-tags.ts), but refusals aren't enough. Suppose an
// application fills all 32 slots, and the operator then adds a tag to the settings. Refusing that
// would let any program block a reload, or keep the agent from starting. So room is handed out in
// order of rank, and it is the application's tag that goes.

import type { Refusal } from '../../base/pure/refusal.ts';
import { utf8Bytes } from '../../base/pure/text.ts';
import { validateTagList } from '../../membership/index.ts';

/**
 * Highest first. `admin` and `application` tags have a TTL, and differ in the socket that set them.
 */
const RANKS = ['settings', 'stored', 'admin', 'application'] as const;

export interface TagEntry {
  readonly name: string;
  readonly value: string;
  readonly rank: (typeof RANKS)[number];
}

export type Placement = 'chosen' | 'overridden' | 'no-room';

/**
 * `entries` is ordered oldest first. Within a rank, older tags get room first, and a name's newest
 * value wins.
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

/** Returns why these tags don't all fit, or null. */
export function validateRoom(entries: readonly TagEntry[]): Refusal {
  const reserved = new Map<string, string>();
  for (const entry of entries) {
    if (needsMoreRoom(reserved, entry)) reserved.set(entry.name, entry.value);
  }
  return validateTagList([...reserved]);
}

/** A name reserves room for its longest value, since any of them may be the last to expire. */
function needsMoreRoom(reserved: ReadonlyMap<string, string>, { name, value }: TagEntry): boolean {
  const longest = reserved.get(name);
  return longest === undefined || utf8Bytes(value) > utf8Bytes(longest);
}
