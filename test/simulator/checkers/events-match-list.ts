// Invariant: a program that follows an agent's member events ends up with that agent's list. We
// replay each process's events and compare the result with its list. Each row must have the state
// and the time (`since`) of its last event.
//
// There are two exemptions:
//
// - No event reports the agent's own start or exit, so we can't fully replay its own state. From
//   its first fence on, we compare its `since` whenever the listed and replayed states agree.
// - A host that had already failed, stopped or left when the agent first heard of it has no event.
//
// For *gossip-only* hosts, which never hold a lease, the list and the events come from one cache.
// They would agree even if the cache were stale, so we also compare each cached row with a freshly
// built one.

import type { MemberStateJson } from '../../../src/api-types.ts';
import type { CoreEvent, Effect, Input, MemberRow } from '../../../src/quorum/index.ts';
import type { Host } from '../world/host.ts';
import type { World } from '../world/world.ts';
import type { Checker } from './checker.ts';

const STATE_AFTER_EVENT: Partial<Record<CoreEvent['type'], MemberStateJson>> = {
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

/** A member's state according to its last event, and that event's time on the agent's clock. */
interface StateChange {
  readonly state: MemberStateJson;
  readonly atMs: number;
}

export class EventsAgreeWithMemberList implements Checker {
  readonly rule = 'events-match-list';
  readonly #world: World;
  /** The list that each agent's events add up to, by host index and member name. */
  readonly #replayed: Map<string, StateChange>[] = [];
  /** The last change of each agent's own state, by host index. Undefined until its first fence. */
  readonly #ownChanges: (StateChange | undefined)[] = [];
  /** The hosts whose agents have emitted `quorate`, and haven't fenced themselves since. */
  readonly #quorateHosts = new Set<Host>();

  constructor(world: World) {
    this.#world = world;
  }

  started(host: Host): void {
    this.#replayed[host.index] = new Map();
    this.#ownChanges[host.index] = undefined;
    this.#quorateHosts.delete(host);
  }

  /**
   * Records when an agent fences itself, by watching its row in its own list. The `fenced` event
   * comes too late for this, because the event waits for a disk write.
   */
  stepped(host: Host, _input: Input, effects: readonly Effect[]): null {
    if (!this.#quorateHosts.has(host)) return null;
    // A lease can end in a step that has no effects, when a voter's ack for a later epoch displaces
    // the one that the lease rested on (src/quorum/lease/ack-tracker.ts).
    const hasLease = this.#world.leases.of(host).remainingMs > 0;
    if (hasLease && effects.every(({ kind }) => kind === 'send')) return null;
    const { node } = host.process!;
    const atMs = host.clock.nowMs();
    if (node.member(node.name, atMs)?.state === 'fenced') {
      this.#quorateHosts.delete(host);
      this.#ownChanges[host.index] = { state: 'fenced', atMs };
    }
    return null;
  }

  onEvent(host: Host, event: CoreEvent): null {
    const atMs = host.clock.nowMs();
    if (event.type === 'quorate') this.#quorateHosts.add(host);
    if (event.type === 'quorate') this.#ownChanges[host.index] &&= { state: 'alive', atMs };
    if (!('id' in event)) return null;
    const replayed = this.#replayed[host.index]!;
    const state = STATE_AFTER_EVENT[event.type];
    if (state !== undefined) replayed.set(event.member, { state, atMs });
    if (event.type === 'member-removed') replayed.delete(event.member);
    return null;
  }

  memberListRead(host: Host, members: readonly MemberRow[]): string | null {
    // An agent that has just left emits no more member events, so its list may be ahead of them.
    if (host.process?.node.state === 'left') return null;
    return this.#findStaleRow(host, members) ?? this.#findUnreportedRow(host, members);
  }

  /** Describes a row that is missing from the list or out of date in the cache, or returns null. */
  #findStaleRow(host: Host, members: readonly MemberRow[]): string | null {
    const { node } = host.process!;
    const now = host.clock.nowMs();
    const listed = new Set(members.map(({ name }) => name));
    for (const { name } of this.#world.hosts) {
      if (!listed.has(name) && node.member(name, now) !== null) return `${name} is not listed`;
    }
    for (const row of members.filter(({ isGossipOnly }) => isGossipOnly)) {
      const cached = JSON.stringify({ ...row, ...node.measure(row, now) });
      const fresh = JSON.stringify(node.member(row.name, now));
      if (cached !== fresh) return `${row.name} is listed as ${cached}, but is ${fresh}`;
    }
    return null;
  }

  /** Describes a difference between the list and the replayed events, or returns null. */
  #findUnreportedRow(host: Host, members: readonly MemberRow[]): string | null {
    const replayed = this.#replayed[host.index]!;
    for (const { name, state, since, isSelf } of members) {
      const reported = isSelf ? this.#ownChanges[host.index] : replayed.get(name);
      if (reported?.state === state) {
        if (since === reported.atMs) continue;
        return `${name} is listed as ${state} since ${since}, but the event was at ${reported.atMs}`;
      }
      if (isSelf || (reported === undefined && hasEnded(state))) continue;
      return `${name} is listed as ${state}, but the events say ${reported?.state ?? 'nothing'}`;
    }
    // A failed, stopped or departed host may be missing from the list. Its row disappears as soon
    // as it expires, but `member-removed` may come a gossip round later.
    for (const [name, { state }] of replayed) {
      if (!hasEnded(state) && !members.some((member) => member.name === name)) {
        return `${name} is not listed, but the events say ${state}`;
      }
    }
    return null;
  }
}
