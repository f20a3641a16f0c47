// Tells a gossip-only host whether the voters are on its side, as a lease tells other hosts.
//
// Suppose half of a fleet dies. By their own count the survivors are cut off, so a balancer would
// drop every server that is left. They know better if they still see most voters at work. This is
// only an opinion (membership/failure-detection/head-count.ts), and no lease depends on it.
//
// Each voter gossips how many voters there are. An agent that starts inside a minority never hears
// of the others, so it would otherwise take the one voter that it sees for all of them.

import type { Member, MemberList } from '../membership/index.ts';
import { FENCED } from './operator/index.ts';

/** The key of that value. */
export const VOTER_COUNT = 'voter-count';

export class VisibleVoters {
  readonly #list: MemberList;
  /** The working voters by name, with the count that each of them gossips. */
  readonly #counts = new Map<string, number>();
  #isNeeded = false;

  constructor(list: MemberList) {
    this.#list = list;
  }

  /** Whether we have ever listed a gossip-only host. Nobody else reads the count. */
  get isNeeded(): boolean {
    return this.#isNeeded;
  }

  get areMostWorking(): boolean {
    return 2 * this.#counts.size > Math.max(0, ...this.#counts.values());
  }

  /** Call this for each member that was added, changed or removed. A heartbeat is no change. */
  update({ info: { name, meta } }: Member): void {
    this.#isNeeded ||= meta.isGossipOnly;
    // After a restart, a host has several processes in the list.
    const voter = this.#list.named(name).find(isWorkingVoter);
    if (voter === undefined) this.#counts.delete(name);
    else this.#counts.set(name, Number(voter.values.get(VOTER_COUNT)));
  }
}

function isWorkingVoter({ isLive, values }: Member): boolean {
  return isLive && values.get(VOTER_COUNT) !== undefined && values.get(FENCED) === undefined;
}
