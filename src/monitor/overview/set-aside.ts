// Stopping a broken service ends its problem, and so a bare "All is well" could hide an outage.

import type { NodeView } from '../../quorum/index.ts';
import { formatNames } from './timeline.ts';

/** For example, `web is stopped, and n1 is drained`. Empty if nothing is either. */
export function setAsideText(view: Pick<NodeView, 'entries'>): string {
  // A stopped lock with a value is only the marker of a removed service.
  const stopped = view.entries('stopped').filter(({ value }) => value === '');
  return Object.entries({ stopped, drained: view.entries('drained') })
    .filter(([, entries]) => entries.length > 0)
    .map(([state, entries]) => {
      const names = formatNames(entries.map(({ name }) => name));
      return `${names} ${entries.length === 1 ? 'is' : 'are'} ${state}`;
    })
    .join(', and ');
}

export function allClearText(setAside: string): string {
  return setAside === '' ? 'All is well' : `All is well, but ${setAside}`;
}
