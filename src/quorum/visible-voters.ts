// Tells a gossip-only host whether the voters are on its side, as a lease tells other hosts.
//
// Suppose half of a fleet dies. By their own count the survivors are cut off, so a balancer would
// drop every server that is left. They know better if they still see most voters at work. Without
// the cluster state, they take every host with the voter role for a voter. This is only an opinion
// (membership/head-count.ts), and no lease depends on it.

import type { Member, MemberList } from '../membership/index.ts';
import { FENCED } from './operator/index.ts';

export class VisibleVoters {
  readonly #list: MemberList;
  /** By name, because a host has several processes in the list after a restart. */
  readonly #all = new Set<string>();
  readonly #working = new Set<string>();

  constructor(list: MemberList) {
    this.#list = list;
  }

  get areMostWorking(): boolean {
    return 2 * this.#working.size > this.#all.size;
  }

  /** Call this for each member that was added, changed or removed. A heartbeat is no change. */
  update({ info: { name } }: Member): void {
    const processes = this.#list.named(name).filter(mayVote);
    this.#all.delete(name);
    this.#working.delete(name);
    if (processes.length > 0) this.#all.add(name);
    if (processes.some(isWorking)) this.#working.add(name);
  }
}

function mayVote({ info, clusterHash, departed }: Member): boolean {
  return info.meta.hasVoterRole && clusterHash !== 0 && departed !== 'left';
}

function isWorking({ isLive, values }: Member): boolean {
  return isLive && values.get(FENCED) === undefined;
}
