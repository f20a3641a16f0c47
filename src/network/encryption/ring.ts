// The key ring: all keys that are accepted. Packets are encrypted with the first one. The text format has one line per key. It is used
// for the key ring in the state directory and for key files that are copied between hosts.
//
//   BASE64 since=2026-12-21T04:16:00.000Z drop=2026-12-22T04:16:00.000Z shared
//
// A key ring is immutable; each change returns a new one.

import { Key, keyIdText } from './cluster-key.ts';

export interface RingKey {
  readonly id: number;
  readonly key: Key;
  /** When the key was added, in wall-clock time; only shown to users. Null if unknown. */
  readonly sinceMs: number | null;
  /** When the key expires, in wall-clock time. */
  readonly dropAtMs: number | null;
  /**
   * Created by a rotation, and sent to members that lack it. A key that was copied by hand is never sent: after a leak, an attacker could
   * request it.
   */
  readonly isShared: boolean;
}

export const KEYS_MAX = 8;
/** How long a replaced key is still accepted. A host that was offline for less time returns without help. */
export const KEPT_MS = 24 * 60 * 60 * 1000;
/** How long a key that a member offers is accepted before the cluster state names it. A rotation takes seconds. */
const OFFERED_MS = 10 * 60 * 1000;

type RingText =
  | { readonly kind: 'ring'; readonly ring: Ring }
  | { readonly kind: 'unreadable'; readonly reason: string };

export class Ring {
  readonly all: readonly RingKey[];

  constructor(all: readonly RingKey[]) {
    this.all = all;
  }

  static of(key: Key, sinceMs: number | null): Ring {
    return new Ring([{ id: key.id, key, sinceMs, dropAtMs: null, isShared: false }]);
  }

  /**
   * A key that a member made for a rotation. It expires unless the cluster chooses it, because an attacker with a leaked key can offer one,
   * too.
   */
  static offer(key: Key, nowMs: number): RingKey {
    return { id: key.id, key, sinceMs: nowMs, dropAtMs: nowMs + OFFERED_MS, isShared: true };
  }

  static parse(text: string): RingText {
    const all: RingKey[] = [];
    for (const [i, line] of text.split('\n').entries()) {
      const [word = '', ...notes] = line.trim().split(/\s+/);
      if (word === '' || word.startsWith('#')) continue;
      const key = Key.parse(word);
      // Do not quote the line in the message: it may contain most of a key.
      if (key === null)
        return unreadable(`line ${i + 1} is not a key, which has 44 characters of base64`);
      const { id } = key;
      if (all.some((one) => one.id === id))
        return unreadable(`line ${i + 1} repeats the key ${keyIdText(id)}`);
      const [since, drop] = [instantIn(notes, 'since='), instantIn(notes, 'drop=')];
      if (Number.isNaN(since) || Number.isNaN(drop))
        return unreadable(`line ${i + 1} has an invalid time`);
      const isShared = notes.includes('shared');
      all.push({ id, key, sinceMs: since, dropAtMs: drop, isShared });
    }
    if (all.length === 0) return unreadable('it contains no key');
    if (all.length > KEYS_MAX)
      return unreadable(`it has ${all.length} keys, and ${KEYS_MAX} is the maximum`);
    return { kind: 'ring', ring: new Ring(all) };
  }

  print(): string {
    const lines = this.all.map(({ key, sinceMs, dropAtMs, isShared }) =>
      [
        key.reveal(),
        ...(sinceMs === null ? [] : [`since=${new Date(sinceMs).toISOString()}`]),
        ...(dropAtMs === null ? [] : [`drop=${new Date(dropAtMs).toISOString()}`]),
        ...(isShared ? ['shared'] : []),
      ].join(' '),
    );
    return `${lines.join('\n')}\n`;
  }

  get first(): RingKey {
    return this.all[0]!;
  }

  get(id: number): RingKey | undefined {
    return this.all.find((held) => held.id === id);
  }

  /**
   * A key that was copied by hand replaces one with the same id. A full ring drops the key that expires first. Returns null if none
   * expires.
   */
  add(held: RingKey): Ring | null {
    const known = this.get(held.id);
    if (known !== undefined)
      return held.isShared ? this : new Ring(this.all.map((one) => (one === known ? held : one)));
    if (this.all.length < KEYS_MAX) return new Ring([...this.all, held]);
    const [oldest] = this.all
      .slice(1)
      .filter(({ dropAtMs }) => dropAtMs !== null)
      .sort((a, b) => a.dropAtMs! - b.dropAtMs!);
    return oldest === undefined ? null : this.drop(oldest.id).add(held);
  }

  /**
   * Encrypts with this key from now on. The previous key is accepted for another day. Operators change to a key that was copied by hand
   * after a leak, so all keys that came over the network are dropped at once.
   */
  use(id: number, nowMs: number): Ring {
    const next = this.get(id);
    if (next === undefined || next === this.first) return this;
    const others = this.all.filter(
      (held) => held !== next && (held === this.first || next.isShared || !held.isShared),
    );
    return new Ring([
      { ...next, dropAtMs: null },
      ...others.map((held) =>
        held === this.first ? { ...held, dropAtMs: nowMs + KEPT_MS } : held,
      ),
    ]);
  }

  /** The first key cannot be dropped. */
  drop(id: number): Ring {
    return new Ring(this.all.filter((held) => held === this.first || held.id !== id));
  }

  /** Keys that members offered and the cluster has not chosen. */
  get offered(): readonly RingKey[] {
    return this.all
      .slice(1)
      .filter(
        ({ isShared, sinceMs, dropAtMs }) => isShared && dropAtMs! <= (sinceMs ?? 0) + OFFERED_MS,
      );
  }

  /** The key ring without expired keys. */
  at(nowMs: number): Ring {
    const left = this.all.filter(
      (held) => held === this.first || held.dropAtMs === null || held.dropAtMs > nowMs,
    );
    return left.length === this.all.length ? this : new Ring(left);
  }
}

function unreadable(reason: string): RingText {
  return { kind: 'unreadable', reason };
}

function instantIn(notes: readonly string[], name: string): number | null {
  const note = notes.find((one) => one.startsWith(name));
  return note === undefined ? null : Date.parse(note.slice(name.length));
}
