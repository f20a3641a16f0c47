// Keeps hosts in a generated file when it's probably this host that is cut off.
//
// Suppose a firewall cuts a load balancer's agent off from its six web servers. They turn suspect
// one after another, and the file would end up with whichever went last. So when most hosts fall
// silent at once, we believe the hosts rather than the list, as Envoy does below its panic
// threshold. The majority's verdicts still count, and so does whatever a reachable host tells us.

import type { MemberJson, MembersJson } from '../../api-types.ts';

/** A silent host stays in the file until no other has followed it for this long. */
const SETTLE_MS = 1500;
/** In a large cluster, some host may be falling silent all the time. */
const SETTLE_MS_MAX = 6000;
/** Most hosts may really be gone. This is also how long the agent lists a silent host. */
const HOLD_MS_MAX = 3_600_000;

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
  #isCutOff = false;

  /** Call this with each unfiltered list, and again every so often while it holds any rows. */
  update({ self, members }: MembersJson, nowMs: number): Held {
    const listed = new Map(members.map((row) => [row.name, row]));
    for (const row of this.#reachable.values()) {
      const current = listed.get(row.name);
      if (isSilent(current)) this.#recordSilence(row, current?.ageMs, nowMs);
    }
    for (const [name, { sinceMs }] of this.#silent) {
      if (!isSilent(listed.get(name)) || nowMs - sinceMs > HOLD_MS_MAX) this.#silent.delete(name);
    }
    this.#reachable = new Map([...listed].filter(([, { reachable }]) => reachable));

    this.#isCutOff = this.#silent.size > this.#reachable.size && !reachesMajority(self, members);
    const silences = [...this.#silent.values()];
    // They also come back one after another.
    if (this.#isCutOff) for (const silence of silences) silence.holdUntilMs = nowMs + SETTLE_MS;
    const rows = silences.filter(({ holdUntilMs }) => nowMs < holdUntilMs).map(({ row }) => row);
    return { rows, isCutOff: this.#isCutOff };
  }

  #recordSilence(row: MemberJson, ageMs: number | undefined, nowMs: number): void {
    const heardAtMs = nowMs - (ageMs ?? Number.POSITIVE_INFINITY);
    for (const [name, earlier] of this.#silent) {
      // We still heard this host after we had lost that one, so they didn't go at once.
      if (heardAtMs > earlier.sinceMs && !this.#isCutOff) this.#silent.delete(name);
      else if (nowMs < earlier.holdUntilMs)
        earlier.holdUntilMs = Math.min(nowMs + SETTLE_MS, earlier.sinceMs + SETTLE_MS_MAX);
    }
    this.#silent.set(row.name, { row, sinceMs: nowMs, holdUntilMs: nowMs + SETTLE_MS });
  }
}

/** Whether this host reaches no other, although it knows of several that may be running. */
export function isIsolated({ self, members }: MembersJson): boolean {
  const others = members.filter(({ name }) => name !== self);
  return others.filter(isSilent).length > 1 && !others.some(({ reachable }) => reachable);
}

/** We don't reach it, and nobody has told us that it's gone. */
function isSilent(row: MemberJson | undefined): boolean {
  if (row === undefined) return true;
  return !row.reachable && (row.state === 'suspect' || row.state === 'fenced');
}

/** If we are the only voter, that says nothing about our network. */
function reachesMajority(self: string, members: readonly MemberJson[]): boolean {
  const voters = members.filter(({ voter }) => voter);
  const reached = voters.filter(({ reachable }) => reachable);
  return 2 * reached.length > voters.length && reached.some(({ name }) => name !== self);
}
