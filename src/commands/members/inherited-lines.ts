// Keeps what an earlier run wrote about hosts that are silent when we start.
//
// Suppose a load balancer reboots while it is cut off. We never saw its web servers fall silent, so
// the panic threshold has nothing to hold, and the agent has forgotten their tags. Only the old file
// knows their lines. We can't tell whether they fell silent at once, so this has no bearing on the
// hosts that we do reach.

import type { MembersJson } from '../../api-types.ts';
import {
  HOLD_MS_MAX,
  isSilent,
  QUORUM_MS_MIN,
  reachesQuorum,
  SETTLE_MS,
} from './panic-threshold.ts';
import { findLinesOf } from './template.ts';

interface Inherited {
  /** The hosts that it may be about. There are several if the template has no name or address. */
  readonly hosts: string[];
  holdUntilMs: number;
}

export class InheritedLines {
  readonly #lines = new Map<string, Inherited>();
  readonly #startMs: number;
  #quorumSinceMs: number | null = null;

  constructor(oldText: string, template: string, { members }: MembersJson, nowMs: number) {
    this.#startMs = nowMs;
    for (const member of members.filter(isSilent)) {
      for (const line of findLinesOf(member, template, oldText)) {
        const inherited = this.#lines.get(line) ?? { hosts: [], holdUntilMs: nowMs };
        inherited.hosts.push(member.name);
        this.#lines.set(line, inherited);
      }
    }
  }

  /** We can't tell whether we reach a quorum in the meantime, so that time must not count. */
  onAgentLost(): void {
    this.#quorumSinceMs = null;
  }

  /** Returns the lines to keep besides `rendered`. Call it every so often while there are any. */
  update(list: MembersJson, rendered: readonly string[], nowMs: number): readonly string[] {
    this.#quorumSinceMs = reachesQuorum(list) ? (this.#quorumSinceMs ?? nowMs) : null;
    const listed = new Map(list.members.map((row) => [row.name, row]));
    const reachableCount = list.members.filter(({ isReachable }) => isReachable).length;
    const isCutOff =
      list.members.filter(isSilent).length > reachableCount &&
      nowMs - (this.#quorumSinceMs ?? nowMs) < QUORUM_MS_MIN &&
      nowMs - this.#startMs < HOLD_MS_MAX;

    for (const line of rendered) this.#lines.delete(line);
    for (const [line, inherited] of this.#lines) {
      // Hosts come back one at a time, and their tags arrive later still.
      if (isCutOff && inherited.hosts.some((name) => isSilent(listed.get(name))))
        inherited.holdUntilMs = nowMs + SETTLE_MS;
      if (nowMs >= inherited.holdUntilMs) this.#lines.delete(line);
    }
    return [...this.#lines.keys()];
  }
}
