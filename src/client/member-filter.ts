// Selects members by tag and state. The agent, the library and its test double all use this.

import { MEMBER_STATES, type MemberJson } from '../api-types.ts';

/** `reachable` is not a state: it selects the hosts that answer, with or without a lease. */
export const STATE_FILTERS = [...MEMBER_STATES, 'reachable'] as const;
export type StateFilter = (typeof STATE_FILTERS)[number];

export interface MembersFilter {
  /**
   * `'web'` selects the hosts that have this tag, and `'web=8080'` those where it has this value.
   */
  readonly tag?: string | undefined;
  /** A state, or an array of states. `'reachable'` is allowed too. */
  readonly state?: StateFilter | readonly StateFilter[] | undefined;
}

export function memberMatcher({ tag, state }: MembersFilter): (member: MemberJson) => boolean {
  const states = typeof state === 'string' ? state.split(',') : state;
  const wanted = tag === undefined ? null : splitTag(tag);
  const hasState = (member: MemberJson): boolean =>
    states === undefined ||
    states.includes(member.state) ||
    (member.isReachable && states.includes('reachable'));
  const hasTag = ({ tags }: MemberJson): boolean =>
    wanted === null ||
    (Object.hasOwn(tags, wanted.name) &&
      (wanted.value === null || tags[wanted.name] === wanted.value));
  return (member) => hasState(member) && hasTag(member);
}

/** Splits `NAME=VALUE`. The value is null for a bare `NAME`. */
export function splitTag(text: string): { readonly name: string; readonly value: string | null } {
  const equals = text.indexOf('=');
  return equals < 0
    ? { name: text, value: null }
    : { name: text.slice(0, equals), value: text.slice(equals + 1) };
}

/** Whether the value of a tag can be used as a port. */
export function isPort(value: string): boolean {
  return /^[1-9]\d{0,4}$/.test(value) && Number(value) <= 65_535;
}
