// The keyring holds every key that we accept. We encrypt with the first one. Having several lets a
// cluster change its key without all hosts switching at the same instant.
//
// A new key arrives in one of two ways:
//
// - In a rotation, a member generates it, and the agents *share* it with each other. The key is
//   *offered* until the cluster chooses it.
// - An operator copies it to each host *by hand*. The key is *pending* until we switch to it.
//
// After a switch, the previous key is *retired*: we accept it until it expires.
//
// The text format, used in the state directory and in key files, has one line per key:
//
//   BASE64 since=2026-12-21T04:16:00.000Z drop=2026-12-22T04:16:00.000Z shared
//
// Keyrings are immutable.

import { Key, keyIdText } from './cluster-key.ts';

export interface HeldKey {
  readonly id: number;
  readonly key: Key;
  /** When the key was added, in wall-clock time, or null if we don't know. */
  readonly sinceMs: number | null;
  /** When the key expires, in wall-clock time, or null if it doesn't expire. */
  readonly dropAtMs: number | null;
  /**
   * Whether we send the key to members that lack it, as we do after a rotation. We never send a key
   * that was copied by hand. Operators use such a key to replace a leaked one, and the attacker
   * could otherwise ask us for it.
   */
  readonly isShared: boolean;
}

export const KEYS_MAX = 8;
/**
 * How long a retired key is still accepted. A host that was down during a rotation can use its old
 * key to fetch the new one, if it comes back within this time.
 */
export const KEPT_MS = 24 * 60 * 60 * 1000;
/** How long we accept an offered key that the cluster hasn't chosen. A rotation takes seconds. */
const OFFERED_MS = 10 * 60 * 1000;

type ParseResult =
  | { readonly kind: 'keyring'; readonly keyring: Keyring }
  | { readonly kind: 'unreadable'; readonly reason: string };

export class Keyring {
  readonly all: readonly HeldKey[];

  constructor(all: readonly HeldKey[]) {
    this.all = all;
  }

  /** Creates a keyring with a single key, which isn't shared and doesn't expire. */
  static of(key: Key, sinceMs: number | null): Keyring {
    return new Keyring([{ id: key.id, key, sinceMs, dropAtMs: null, isShared: false }]);
  }

  /**
   * Returns how we hold a key that a member has generated for a rotation. An attacker with a
   * leaked key could offer a key too, and must not gain lasting access that way. So the key
   * expires unless the cluster chooses the key.
   */
  static offer(key: Key, nowMs: number): HeldKey {
    return { id: key.id, key, sinceMs: nowMs, dropAtMs: nowMs + OFFERED_MS, isShared: true };
  }

  /** Parses the text format. Empty lines and lines that start with `#` are skipped. */
  static parse(text: string): ParseResult {
    const keys: HeldKey[] = [];
    for (const [i, line] of text.split('\n').entries()) {
      const [keyText = '', ...attributes] = line.trim().split(/\s+/);
      if (keyText === '' || keyText.startsWith('#')) continue;
      const key = Key.parse(keyText);
      // Don't quote the line in the message, since it may contain most of a key.
      if (key === null) {
        return unreadable(`line ${i + 1} is not a key, which has 44 characters of base64`);
      }
      const { id } = key;
      if (keys.some((other) => other.id === id)) {
        return unreadable(`line ${i + 1} repeats the key ${keyIdText(id)}`);
      }
      const since = parseTimeAttribute(attributes, 'since=');
      const drop = parseTimeAttribute(attributes, 'drop=');
      if (Number.isNaN(since) || Number.isNaN(drop)) {
        return unreadable(`line ${i + 1} has an invalid time`);
      }
      const isShared = attributes.includes('shared');
      keys.push({ id, key, sinceMs: since, dropAtMs: drop, isShared });
    }
    if (keys.length === 0) return unreadable('it contains no key');
    if (keys.length > KEYS_MAX) {
      return unreadable(`it has ${keys.length} keys, and ${KEYS_MAX} is the maximum`);
    }
    return { kind: 'keyring', keyring: new Keyring(keys) };
  }

  /** Returns the keyring in the text format, which includes the secrets. */
  toText(): string {
    const lines = this.all.map(({ key, sinceMs, dropAtMs, isShared }) => {
      const words = [key.reveal()];
      if (sinceMs !== null) words.push(`since=${new Date(sinceMs).toISOString()}`);
      if (dropAtMs !== null) words.push(`drop=${new Date(dropAtMs).toISOString()}`);
      if (isShared) words.push('shared');
      return words.join(' ');
    });
    return `${lines.join('\n')}\n`;
  }

  /** The key that we encrypt with. */
  get first(): HeldKey {
    return this.all[0]!;
  }

  get(id: number): HeldKey | undefined {
    return this.all.find((held) => held.id === id);
  }

  /**
   * Returns the keyring with `held` added, or null if there is no room.
   *
   * - If we already have the key, a copy that was added by hand replaces ours. An offer changes
   *   nothing, so it can't make our key shared or short-lived.
   * - A full keyring drops the key that expires soonest, if any expires.
   */
  add(held: HeldKey): Keyring | null {
    const existing = this.get(held.id);
    if (existing !== undefined) {
      if (held.isShared) return this;
      return new Keyring(this.all.map((other) => (other === existing ? held : other)));
    }
    if (this.all.length < KEYS_MAX) return new Keyring([...this.all, held]);

    const [soonestToExpire] = this.all
      .slice(1)
      .filter(({ dropAtMs }) => dropAtMs !== null)
      .sort((a, b) => a.dropAtMs! - b.dropAtMs!);
    return soonestToExpire === undefined ? null : this.drop(soonestToExpire.id).add(held);
  }

  /**
   * Returns a keyring that encrypts with the key `id`, and accepts the previous key for another
   * day. Nothing changes if we don't have the key `id`.
   *
   * Operators respond to a leak by switching to a key that they copied by hand. So if the new key
   * isn't shared, the older keys may have leaked. We then stop sharing the previous key, and drop
   * all others at once.
   */
  switchTo(id: number, nowMs: number): Keyring {
    const next = this.get(id);
    if (next === undefined || next === this.first) return this;
    const first = { ...next, dropAtMs: null };
    const previous = { ...this.first, dropAtMs: nowMs + KEPT_MS };
    if (!next.isShared) return new Keyring([first, { ...previous, isShared: false }]);
    return new Keyring([first, previous, ...this.drop(id).all.slice(1)]);
  }

  /** Returns the keyring without the key `id`. The first key is never dropped. */
  drop(id: number): Keyring {
    return new Keyring(this.all.filter((held) => held === this.first || held.id !== id));
  }

  /**
   * The keys that members have offered, but that the cluster hasn't chosen. Retired keys may be
   * shared too, so we recognize an offered key by its short lifetime.
   */
  get offered(): readonly HeldKey[] {
    return this.all
      .slice(1)
      .filter(
        ({ isShared, sinceMs, dropAtMs }) => isShared && dropAtMs! <= (sinceMs ?? 0) + OFFERED_MS,
      );
  }

  /** Keys that we used to encrypt with, and accept until they expire. */
  get retired(): readonly HeldKey[] {
    const { offered } = this;
    return this.all.slice(1).filter((held) => held.dropAtMs !== null && !offered.includes(held));
  }

  /** The key that an operator has replaced by hand, but not yet dropped. It may have leaked. */
  get replacedByHand(): HeldKey | undefined {
    return this.first.isShared ? undefined : this.retired[0];
  }

  /** A key that an operator has added, but not yet switched to. */
  get pending(): HeldKey | undefined {
    return this.all.slice(1).find(({ dropAtMs }) => dropAtMs === null);
  }

  withoutExpired(nowMs: number): Keyring {
    const unexpired = this.all.filter(
      (held) => held === this.first || held.dropAtMs === null || held.dropAtMs > nowMs,
    );
    return unexpired.length === this.all.length ? this : new Keyring(unexpired);
  }
}

function unreadable(reason: string): ParseResult {
  return { kind: 'unreadable', reason };
}

/**
 * Parses the time in the attribute that starts with `prefix`, such as `since=`. Returns null if
 * there is no such attribute, and NaN if its time is invalid.
 */
function parseTimeAttribute(attributes: readonly string[], prefix: string): number | null {
  const attribute = attributes.find((word) => word.startsWith(prefix));
  return attribute === undefined ? null : Date.parse(attribute.slice(prefix.length));
}
