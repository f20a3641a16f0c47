// Builds the "All is well" message. The message also mentions what an operator has *set aside*:
// stopped services and locks, and drained hosts (hosts that were told to give up their work). A
// broken service no longer counts as a problem once it is stopped, so a bare "All is well" could
// hide an outage.

import type { NodeView } from '../../quorum/index.ts';
import { formatNames } from './timeline.ts';

/**
 * Returns a clause such as `web is stopped, and n1 is drained`, or an empty string if nothing is
 * stopped or drained.
 */
export function setAsideText(view: Pick<NodeView, 'entries'>): string {
  // A removed service also has a `stopped` entry, whose value isn't empty. We leave those out.
  const stopped = view.entries('stopped').filter(({ value }) => value === '');
  return Object.entries({ stopped, drained: view.entries('drained') })
    .filter(([, entries]) => entries.length > 0)
    .map(([state, entries]) => {
      const names = formatNames(entries.map(({ name }) => name));
      return `${names} ${entries.length === 1 ? 'is' : 'are'} ${state}`;
    })
    .join(', and ');
}

/** Returns the "All is well" message. `setAsideClause` is the result of `setAsideText`. */
export function allClearText(setAsideClause: string): string {
  return setAsideClause === '' ? 'All is well' : `All is well, but ${setAsideClause}`;
}
