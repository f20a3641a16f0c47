// The reasons for refusing a change to this host's tags, with their messages. Each `refuse…`
// function returns null if the change is allowed. A tag's *rank* says where it came from, and the
// higher rank wins a name: settings, then stored tags, admins and applications (precedence.ts).

import { didYouMean } from '../../base/nearest.ts';
import { validateTag } from '../../membership/index.ts';
import { CHANGES_PER_SECOND } from './change-budget.ts';
import { type RankedTag, validateRoom } from './precedence.ts';

export interface TagRefusal {
  readonly code:
    | 'invalid-tag'
    | 'tag-taken'
    | 'too-many-tags'
    | 'too-many-changes'
    | 'no-such-tag'
    | 'needs-ttl';
  readonly message: string;
  readonly hint: string;
}

/**
 * The maximum number of tags, counting a tag once for each client that has set it. Limiting the
 * number of names wouldn't bound our memory, since many clients can set the same name.
 */
const RANKED_TAGS_MAX = 1024;

export const TOO_MANY_CHANGES: TagRefusal = {
  code: 'too-many-changes',
  message: `this host's tags can change at most ${CHANGES_PER_SECOND} times a second`,
  hint: 'try again in a second, and keep values that change often out of tags',
};

export const NEEDS_TTL: TagRefusal = {
  code: 'needs-ttl',
  message: 'this socket can only set tags that expire',
  hint: 'add --ttl 10s (in the API: "ttlMs":10000), or use the admin socket',
};

export function refuseMalformed({ name, value }: RankedTag): TagRefusal | null {
  const message = validateTag(name, value);
  return message === null
    ? null
    : { code: 'invalid-tag', message, hint: 'see the rules for tags: quorate help members' };
}

/**
 * Refuses a tag whose name is taken by a higher rank, since setting it would have no effect. As an
 * exception, an application may set the same value as an admin's expiring tag.
 */
export function refuseOutranked(tag: RankedTag, existing: readonly RankedTag[]): TagRefusal | null {
  for (const other of existing.filter(({ name }) => name === tag.name)) {
    const isOutranked =
      other.rank === 'settings' ||
      (other.rank === 'stored' && tag.rank !== 'stored') ||
      (other.rank === 'admin' && tag.rank === 'application' && other.value !== tag.value);
    if (isOutranked) return tagTakenRefusal(other);
  }
  return null;
}

/**
 * Refuses a change that would exceed the limits. `tags` are those after the change. For an
 * admin's change we don't count the applications' tags, because we can evict them to make room.
 */
export function refuseOverflow(tags: readonly RankedTag[], isAdmin: boolean): TagRefusal | null {
  const counted = tags.filter(({ rank }) => !isAdmin || rank !== 'application');
  const message =
    counted.length > RANKED_TAGS_MAX
      ? `the processes on a host can hold at most ${RANKED_TAGS_MAX} tags between them`
      : validateRoom(counted);
  return message === null
    ? null
    : { code: 'too-many-tags', message, hint: 'remove or shorten some. To list them: quorate tag' };
}

/** Returns the refusal for a caller that wants to remove a tag, but holds none of that name. */
export function removalRefusal(name: string, existing: readonly RankedTag[]): TagRefusal {
  const other = existing.find((tag) => tag.name === name);
  if (other !== undefined) return tagTakenRefusal(other);
  const names = [...new Set(existing.map((tag) => tag.name))];
  const hint = names.length === 0 ? 'this host has no tags' : didYouMean(name, names);
  return {
    code: 'no-such-tag',
    message: `this host has no tag ${JSON.stringify(name.slice(0, 80))}`,
    hint,
  };
}

function tagTakenRefusal({ name, rank }: RankedTag): TagRefusal {
  const code = 'tag-taken';
  if (rank === 'settings') {
    return {
      code,
      message: `the tag ${name} comes from the agent's settings`,
      hint: 'change it there, then: systemctl reload quorate',
    };
  }
  const message =
    rank === 'stored'
      ? `the tag ${name} is set permanently`
      : `the tag ${name} belongs to someone else`;
  return {
    code,
    message,
    hint: `use another name, or have an admin remove it: quorate tag --remove ${name}`,
  };
}
