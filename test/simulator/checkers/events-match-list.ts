// Invariant: a program that only follows an agent's member events ends up with that agent's list.
// We replay the events from the start of each process, and compare whenever the list is read.
//
// Two things are exempt. The agent's own state has events of its own (`quorate` and `fenced`). And
// a host that had already ended when the agent first heard of it is history, not an event.

import type { MemberStateJson } from '../../../src/api-types.ts';
import type { CoreEvent, MemberView } from '../../../src/quorum/index.ts';
import type { Host } from '../world/host.ts';
import type { Checker } from './checker.ts';

const STATE_AFTER: Partial<Record<CoreEvent['type'], MemberStateJson>> = {
  'member-joined': 'alive',
  'member-alive': 'alive',
  'member-suspect': 'suspect',
  'member-fenced': 'fenced',
  'member-failed': 'failed',
  'member-stopped': 'stopped',
  'member-left': 'left',
};

function hasEnded(state: MemberStateJson | undefined): boolean {
  return state === 'failed' || state === 'stopped' || state === 'left';
}

export class EventsMatchList implements Checker {
  readonly rule = 'events-match-list';
  readonly #replayed: Map<string, MemberStateJson>[] = [];

  started(host: Host): void {
    this.#replayed[host.index] = new Map();
  }

  onEvent(host: Host, event: CoreEvent): null {
    if (!('id' in event)) return null;
    const replayed = this.#replayed[host.index]!;
    const state = STATE_AFTER[event.type];
    if (state !== undefined) replayed.set(event.member, state);
    if (event.type === 'member-removed') replayed.delete(event.member);
    return null;
  }

  viewed(host: Host, members: readonly MemberView[]): string | null {
    // The step in which an agent exits reports nothing more.
    if (host.process?.node.state === 'left') return null;
    const replayed = this.#replayed[host.index]!;
    for (const { name, state, isSelf } of members) {
      const reported = replayed.get(name);
      if (isSelf || reported === state || (reported === undefined && hasEnded(state))) continue;
      return `${name} is listed as ${state}, but the events say ${reported ?? 'nothing'}`;
    }
    // An ended host expires with time alone, so its `member-removed` may be a round late.
    for (const [name, state] of replayed)
      if (!hasEnded(state) && !members.some((member) => member.name === name))
        return `${name} is not listed, but the events say ${state}`;
    return null;
  }
}
