// Tells a gossip-only host whether it can still see most of the voters. Other hosts know that from
// their lease, but a gossip-only host has none.
//
// Suppose half of a fleet dies. The survivors no longer reach a majority of the hosts, so they
// would conclude that they are cut off, and a balancer would drop every server that is left. Seeing
// most voters at work prevents that (membership/failure-detection/head-count.ts). No lease depends
// on it.
//
// Each voter gossips how many voters there are. An agent that starts inside a minority never hears
// of the other voters, so it would otherwise assume that those it sees are all of them.

import type { Member, MemberList } from '../membership/index.ts';
import { FENCED } from './operator/index.ts';

/** The key under which a voter gossips the number of voters. */
export const VOTER_COUNT = 'voter-count';

export class VisibleVoters {
  readonly #list: MemberList;
  /** The count that each *working* (live and unfenced) voter gossips, by name. */
  readonly #countByVoter = new Map<string, number>();
  #isNeeded = false;

  constructor(list: MemberList) {
    this.#list = list;
  }

  /**
   * Whether we have ever listed a gossip-only host. Until then, voters needn't gossip the count.
   */
  get isNeeded(): boolean {
    return this.#isNeeded;
  }

  /** Whether we see more than half of the voters working, going by the highest gossiped count. */
  get areMostWorking(): boolean {
    return 2 * this.#countByVoter.size > Math.max(0, ...this.#countByVoter.values());
  }

  /** Call this for each member that was added, changed or removed, but not for a mere heartbeat. */
  update({ info: { name, meta } }: Member): void {
    this.#isNeeded ||= meta.isGossipOnly;
    // After a restart, a host has several processes in the list.
    const voter = this.#list.named(name).find(isWorkingVoter);
    if (voter === undefined) this.#countByVoter.delete(name);
    else this.#countByVoter.set(name, Number(voter.values.get(VOTER_COUNT)));
  }
}

function isWorkingVoter({ isLive, values }: Member): boolean {
  return isLive && values.get(VOTER_COUNT) !== undefined && values.get(FENCED) === undefined;
}
