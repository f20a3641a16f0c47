// Decides which tags are published when several sources set the same name, or when there are too
// many tags. Each source has a *rank* (see `RANKS`), and the higher rank wins.
//
// We can refuse an API request whose tags don't fit (tag-refusals.ts), but not the settings.
// Suppose an application has set the maximum of 32 tags, and the operator adds one to the settings.
// A refusal would let that application block the reload. So we hand out room in order of rank, and
// drop one of the application's tags.

import type { Refusal } from '../../base/pure/refusal.ts';
import { utf8ByteLength } from '../../base/pure/text.ts';
import { validateTagList } from '../../membership/index.ts';

/**
 * The sources of tags, from the highest rank to the lowest. `stored` tags were set by an admin
 * without a TTL. `admin` and `application` tags both have a TTL, and differ in the socket that they
 * were set through.
 */
const RANKS = ['settings', 'stored', 'admin', 'application'] as const;

export interface RankedTag {
  readonly name: string;
  readonly value: string;
  readonly rank: (typeof RANKS)[number];
}

/** What became of a tag: it won, lost to another tag of the same name, or didn't fit. */
export type Placement = 'chosen' | 'overridden' | 'no-room';

/**
 * Returns the placement of each tag. Within a rank, `tags` must be ordered oldest first. Older
 * tags then get room first, but if two have the same name, the newer value wins.
 */
export function placeTags(tags: readonly RankedTag[]): Map<RankedTag, Placement> {
  const placements = new Map<RankedTag, Placement>();
  const chosen = new Map<string, RankedTag>();
  let longestValues = new Map<string, string>();
  for (const tag of tags.toSorted((a, b) => RANKS.indexOf(a.rank) - RANKS.indexOf(b.rank))) {
    const rival = chosen.get(tag.name);
    if (rival !== undefined && rival.rank !== tag.rank) {
      placements.set(tag, 'overridden');
      continue;
    }
    if (needsMoreRoom(longestValues, tag)) {
      const withTag = new Map(longestValues).set(tag.name, tag.value);
      if (validateTagList([...withTag]) !== null) {
        placements.set(tag, 'no-room');
        continue;
      }
      longestValues = withTag;
    }
    if (rival !== undefined) placements.set(rival, 'overridden');
    placements.set(tag, 'chosen');
    chosen.set(tag.name, tag);
  }
  return placements;
}

/** Returns why these tags don't all fit within the limits, or null if they do. */
export function validateRoom(tags: readonly RankedTag[]): Refusal {
  const longestValues = new Map<string, string>();
  for (const tag of tags) {
    if (needsMoreRoom(longestValues, tag)) longestValues.set(tag.name, tag.value);
  }
  return validateTagList([...longestValues]);
}

/**
 * Whether this tag has a new name, or the longest value so far for its name. Several clients may
 * set one name to different values, and when the published value expires, another takes its place.
 * So we reserve room for the longest value.
 */
function needsMoreRoom(
  longestValues: ReadonlyMap<string, string>,
  { name, value }: RankedTag,
): boolean {
  const longest = longestValues.get(name);
  return longest === undefined || utf8ByteLength(value) > utf8ByteLength(longest);
}
