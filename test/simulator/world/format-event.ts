// Formats an event that an agent reports, such as `fenced`, as one line of a transcript.

import type { CoreEvent } from '../../../src/quorum/index.ts';

type MemberEvent = Extract<CoreEvent, { readonly address: unknown }>;

/** Formats the event. `describeMember` labels the member in events such as `member-failed`. */
export function formatEvent(
  event: CoreEvent,
  describeMember = ({ member }: MemberEvent): string => member,
): string {
  switch (event.type) {
    case 'quorate':
    case 'fenced':
    case 'fence-done':
    case 'fence-failed':
      return `${event.type}: ${event.reason}`;
    case 'cut-off':
    case 'reconnected':
      return event.type;
    case 'leader-changed':
      return `leader-changed ${event.leader ?? 'nobody'}${event.token === null ? '' : ` (token ${event.token})`}`;
    case 'voter-added':
      return `voter-added ${event.member}`;
    case 'cluster-state-changed':
      return `cluster-state-changed version ${event.version}, epoch ${event.epoch}${event.reason && `: ${event.reason}`}`;
    case 'lock-stopped':
    case 'lock-started':
      return `${event.type} ${event.lock}: ${event.reason}`;
    case 'lock-acquired':
    case 'lock-released':
    case 'lock-lost':
      return `${event.type} ${event.lock} slot ${event.slot} by ${event.member} (token ${event.token})`;
    default:
      return `${event.type} ${describeMember(event)}`;
  }
}
