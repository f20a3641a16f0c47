// Tells a *gossip-only* host, which only keeps the member list, whether it can still see most of
// the voters. Other hosts know that from their lease, but a gossip-only host has no lease.
//
// Suppose half of a fleet dies. The survivors no longer reach a majority of the hosts. They would
// conclude that they are cut off, and a load balancer would drop them all. So a host that sees most
// voters working doesn't count itself as cut off (membership/failure-detection/head-count.ts). No
// lease depends on this check.
//
// Each voter gossips how many voters there are. Otherwise an agent that starts inside a minority
// would assume that the few voters it sees are all of them.

import type { Member, MemberList } from '../membership/index.ts';
import { FENCED } from './local-node.ts';

/** The key under which a voter gossips the number of voters. */
export const VOTER_COUNT_KEY = 'voter-count';

export class VisibleVoters {
  readonly #list: MemberList;
  /** The number of voters according to each *working* (live and unfenced) voter, by name. */
  readonly #countByVoter = new Map<string, number>();
  #hasSeenGossipOnlyHost = false;

  constructor(list: MemberList) {
    this.#list = list;
  }

  /** Whether we have ever listed a gossip-only host. Until then, nobody needs the voter count. */
  get hasSeenGossipOnlyHost(): boolean {
    return this.#hasSeenGossipOnlyHost;
  }

  /** Whether we see more than half of the voters working, going by the highest gossiped count. */
  get areMostWorking(): boolean {
    return 2 * this.#countByVoter.size > Math.max(0, ...this.#countByVoter.values());
  }

  /** Call this for each member that was added, changed or removed, but not for a mere heartbeat. */
  update({ info: { name, meta } }: Member): void {
    this.#hasSeenGossipOnlyHost ||= meta.isGossipOnly;
    // After a restart, the list can have several processes with one name.
    const voter = this.#list.named(name).find(isWorkingVoter);
    if (voter === undefined) this.#countByVoter.delete(name);
    else this.#countByVoter.set(name, Number(voter.values.get(VOTER_COUNT_KEY)));
  }
}

function isWorkingVoter({ isLive, values }: Member): boolean {
  return isLive && values.get(VOTER_COUNT_KEY) !== undefined && values.get(FENCED) === undefined;
}
