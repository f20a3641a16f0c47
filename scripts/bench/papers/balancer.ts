// One host's list, and a model of the file that `members --write` would make of it.

import { unstableToLeaveOut } from '../../../src/commands/members/unstable-servers.ts';
import { range } from '../../../test/simulator/scenes/simulation.ts';
import type { Entry, Scene } from './scene.ts';

/** `--write` reloads at most this often. */
const RELOAD_GAP_MS = 1000;

export class Balancer {
  reloads = 0;
  fewestServers: number;
  /** Since when the file has had every server, or infinity. */
  completeAtMs = 0;
  /** Every host that the file has lost, once for each time. */
  readonly removed: number[] = [];
  readonly removedAtMs = new Map<number, number>();
  readonly #self: number;
  readonly #count: number;
  readonly #servers: readonly number[];
  readonly #down: Set<number>;
  /** Those that went down while the list was in doubt, and so still count as reachable. */
  readonly #held = new Set<number>();
  readonly #unstable = new Set<number>();
  #leftOut: ReadonlySet<number>;
  #isTrusted = true;
  #freeAtMs = 0;
  /** When the writer next looks at the list. Null while that hasn't changed. */
  #dueAtMs: number | null = null;

  constructor(self: number, { count, isCold, servers = range(0, count) }: Scene) {
    this.#self = self;
    this.#count = count;
    this.#servers = servers;
    this.#down = new Set(isCold ? range(0, count).filter((host) => host !== self) : []);
    this.#leftOut = new Set(this.#down);
    this.fewestServers = servers.length;
  }

  get listSize(): number {
    return this.#count - this.#down.size;
  }

  apply({ atMs, of, isUp, isUnstable }: Entry): void {
    this.catchUp(atMs);
    if (isUnstable) this.#unstable.add(of);
    else this.#unstable.delete(of);

    if (of === this.#self) {
      this.#isTrusted = isUp;
    } else if (isUp) {
      this.#down.delete(of);
    } else if (!this.#down.has(of)) {
      this.#down.add(of);
      this.#held.add(of);
    }
    if (this.#isTrusted) this.#held.clear();
    this.#dueAtMs ??= Math.max(atMs, this.#freeAtMs);
  }

  /** Writes the file if that was due before this time. */
  catchUp(nowMs: number): void {
    if (this.#dueAtMs === null || this.#dueAtMs >= nowMs) return;
    this.#write(this.#toLeaveOut(), this.#dueAtMs);
    this.#dueAtMs = null;
  }

  #toLeaveOut(): ReadonlySet<number> {
    const rows = this.#servers.map((host) => {
      const isReachable = !this.#down.has(host) || this.#held.has(host);
      const state = isReachable ? 'alive' : 'suspect';
      return { host, state, isReachable, isUnstable: this.#unstable.has(host) } as const;
    });
    const down = rows.filter(({ isReachable }) => !isReachable);
    const unstable = unstableToLeaveOut(rows, { isUnstable: this.#unstable.has(this.#self) });
    return new Set([...down, ...unstable].map(({ host }) => host));
  }

  #write(leftOut: ReadonlySet<number>, atMs: number): void {
    const removed = [...leftOut].filter((host) => !this.#leftOut.has(host));
    const serverCount = this.#servers.length - leftOut.size;
    const isSame = removed.length === 0 && leftOut.size === this.#leftOut.size;
    if (isSame || serverCount === 0) return;

    this.#leftOut = leftOut;
    this.#freeAtMs = atMs + RELOAD_GAP_MS;
    this.reloads += 1;
    this.removed.push(...removed);
    for (const host of removed) this.removedAtMs.set(host, atMs);
    this.fewestServers = Math.min(this.fewestServers, serverCount);
    this.completeAtMs = leftOut.size === 0 ? atMs : Infinity;
  }
}
