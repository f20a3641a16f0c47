// Keeps hosts in a generated file when it's probably this host that is cut off.
//
// Suppose a firewall cuts a load balancer's agent off from its six web servers. They turn suspect
// one after another, and the file would end up with whichever went last. So when most hosts fall
// silent at once, we believe the hosts rather than the list, as Envoy does below its panic
// threshold. The majority's verdicts still count, and so does whatever a reachable host tells us.

import type { MemberJson, MembersJson } from '../../api-types.ts';

/** A silent host stays in the file until no other has followed it for this long. */
export const SETTLE_MS = 1500;
/** In a large cluster, some host may be falling silent all the time. */
const SETTLE_MS_MAX = 6000;
/** Most hosts may really be gone. This is also how long the agent lists a silent host. */
export const HOLD_MS_MAX = 3_600_000;
/** An agent that has just started passes for one with a lease, for up to twice T_fail. */
export const QUORUM_MS_MIN = 30_000;

interface Silence {
  /** The host as we last saw it reachable. An agent that restarts forgets its tags. */
  readonly row: MemberJson;
  readonly sinceMs: number;
  holdUntilMs: number;
}

export interface Held {
  /** The silent hosts that stay in the file for now, each as it was before. */
  readonly rows: readonly MemberJson[];
  readonly isCutOff: boolean;
}

export class PanicThreshold {
  #reachable = new Map<string, MemberJson>();
  /** The hosts that fell silent in the latest incident, by name. */
  readonly #silent = new Map<string, Silence>();
  /** When we concluded that we are cut off, or null if we believe the list. */
  #panicSinceMs: number | null = null;
  #quorumSinceMs: number | null = null;

  /** We can't tell whether we reach a quorum in the meantime, so that time must not count. */
  onAgentLost(): void {
    this.#quorumSinceMs = null;
  }

  /** Call this with each unfiltered list, and again every so often while it holds any rows. */
  update(list: MembersJson, nowMs: number): Held {
    const listed = new Map(list.members.map((row) => [row.name, row]));
    const lost = [...this.#reachable.values()].filter(({ name }) => isSilent(listed.get(name)));
    for (const row of lost) this.#recordSilence(row, listed.get(row.name)?.ageMs ?? 0, nowMs);
    for (const name of this.#silent.keys())
      if (!isSilent(listed.get(name))) this.#silent.delete(name);
    this.#reachable = new Map([...listed].filter(([, { isReachable }]) => isReachable));
    this.#judge(list, nowMs);

    const isCutOff = this.#panicSinceMs !== null;
    const silences = [...this.#silent.values()];
    // They also come back one after another.
    if (isCutOff) for (const silence of silences) silence.holdUntilMs = nowMs + SETTLE_MS;
    const rows = silences.filter(({ holdUntilMs }) => nowMs < holdUntilMs).map(({ row }) => row);
    return { rows, isCutOff };
  }

  /** A panic only starts while an incident settles, or it could bring back hosts that are long dead. */
  #judge(list: MembersJson, nowMs: number): void {
    this.#quorumSinceMs = reachesQuorum(list) ? (this.#quorumSinceMs ?? nowMs) : null;
    const hasLasted = (sinceMs: number | null, ms: number) =>
      sinceMs !== null && nowMs - sinceMs > ms;
    const isOver =
      hasLasted(this.#panicSinceMs, HOLD_MS_MAX) || hasLasted(this.#quorumSinceMs, QUORUM_MS_MIN);
    if (this.#panicSinceMs !== null && isOver) this.#silent.clear();

    const isSettling = [...this.#silent.values()].some(({ holdUntilMs }) => nowMs < holdUntilMs);
    if (this.#silent.size <= this.#reachable.size) this.#panicSinceMs = null;
    else if (isSettling && this.#quorumSinceMs === null) this.#panicSinceMs ??= nowMs;
  }

  #recordSilence(row: MemberJson, ageMs: number, nowMs: number): void {
    const heardAtMs = nowMs - ageMs;
    for (const [name, earlier] of this.#silent) {
      const isHeld = nowMs < earlier.holdUntilMs;
      // If we still heard this host after we had lost that one, they didn't go at once.
      const isSameIncident = heardAtMs <= earlier.sinceMs;
      if (!isSameIncident && this.#panicSinceMs === null) this.#silent.delete(name);
      else if (isHeld)
        earlier.holdUntilMs = Math.min(nowMs + SETTLE_MS, earlier.sinceMs + SETTLE_MS_MAX);
    }
    this.#silent.set(row.name, { row, sinceMs: nowMs, holdUntilMs: nowMs + SETTLE_MS });
  }
}

/** We don't reach it, and nobody has told us that it's gone. */
export function isSilent(row: MemberJson | undefined): boolean {
  if (row === undefined) return true;
  return !row.isReachable && (row.state === 'suspect' || row.state === 'fenced');
}

/**
 * Whether we reach another host that has a lease, and so a majority behind it. Even a gossip-only
 * agent can tell that. Our own lease doesn't count, since we may be the only voter.
 */
export function reachesQuorum({ self, members }: MembersJson): boolean {
  return members.some(
    ({ name, state, isReachable, isGossipOnly, ineligibleReason }) =>
      name !== self &&
      isReachable &&
      state === 'alive' &&
      !isGossipOnly &&
      ineligibleReason !== 'no-cluster',
  );
}
