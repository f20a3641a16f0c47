// Selects members by tag and state, for the agent, the command line and the library.

import { MEMBER_STATES, type MemberJson } from '../api-types.ts';

/**
 * The values that a filter's `state` can have. Besides the member states there is `reachable`,
 * which selects the hosts that answer, with or without a lease.
 */
export const STATE_FILTERS = [...MEMBER_STATES, 'reachable'] as const;
export type StateFilter = (typeof STATE_FILTERS)[number];

export interface MembersFilter {
  /**
   * `'web'` selects the hosts that have this tag, and `'web=8080'` those where it has this value.
   * With an array, a host has to match every item.
   */
  readonly tag?: string | readonly string[] | undefined;
  /** A host has to be in any one of these states. */
  readonly state?: StateFilter | readonly StateFilter[] | undefined;
}

/** The fields that a filter looks at. */
type Candidate = Pick<MemberJson, 'state' | 'isReachable' | 'tags'>;

export function memberMatcher({ tag = [], state }: MembersFilter): (member: Candidate) => boolean {
  // A string may list several states, separated by commas.
  const states = typeof state === 'string' ? state.split(',') : state;
  const wantedTags = [...new Set([tag].flat())].map(splitTag);
  const hasState = (member: Candidate): boolean =>
    states === undefined ||
    states.includes(member.state) ||
    (member.isReachable && states.includes('reachable'));
  const hasTags = ({ tags }: Candidate): boolean =>
    wantedTags.every(({ name, value }) =>
      value === null ? Object.hasOwn(tags, name) : tags[name] === value,
    );
  return (member) => hasState(member) && hasTags(member);
}

/** Splits `NAME=VALUE`. The value is null for a bare `NAME`. */
export function splitTag(text: string): { readonly name: string; readonly value: string | null } {
  const equals = text.indexOf('=');
  return equals < 0
    ? { name: text, value: null }
    : { name: text.slice(0, equals), value: text.slice(equals + 1) };
}

/** Returns whether the value of a tag is a valid port number. */
export function isPort(value: string): boolean {
  return /^[1-9]\d{0,4}$/.test(value) && Number(value) <= 65_535;
}
