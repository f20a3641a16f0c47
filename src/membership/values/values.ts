// The keys and values that one member publishes, such as its tags. They normally have a single
// writer, the member, so one version number orders all changes, as in Scuttlebutt (van Renesse et
// al., 2008). The exception is an operator's removal (`Replicator.overwrite`). Other agents update
// their copies with *deltas*, the changes since some version.
//
// A deletion usually needs a tombstone, which has to be kept until every member has seen it. Our
// deltas instead list the values that survive, and any other value was deleted. So there are no
// tombstones to clean up, and a copy is always a state that the writer really had.

import { asMonotonic, type MonotonicMs } from '../../base/pure/monotonic.ts';

/** One value with its key. */
export interface VersionedValue {
  readonly key: string;
  readonly value: string;
  /** The version at which the value was set. No two values of a member share one. */
  readonly version: number;
  /** When the owner set it, by our clock. */
  readonly setAt: MonotonicMs;
}

export interface DeltaValue extends Omit<VersionedValue, 'setAt'> {
  readonly ageMs: number;
}

export interface Delta {
  /** The delta only makes sense to a receiver that has at least this version. */
  readonly since: number;
  readonly version: number;
  readonly changed: readonly DeltaValue[];
  /** The versions of the older values that still exist. */
  readonly kept: readonly number[];
}

/** New values by key. Null deletes a key. */
export type ValueChanges = Readonly<Record<string, string | null>>;

/**
 * Caps the version given to `rewrittenAfter`. That version can come from a peer, which mustn't be
 * able to push ours beyond what a packet can carry.
 */
const REWRITE_VERSION_MAX = 2 ** 52;

/** One member's values. They are immutable, so comparing references detects a change. */
export class Values {
  static readonly NONE = new Values(0, []);
  readonly version: number;
  readonly all: readonly VersionedValue[];

  private constructor(version: number, all: readonly VersionedValue[]) {
    this.version = version;
    this.all = all;
  }

  find(key: string): VersionedValue | undefined {
    return this.all.find((versioned) => versioned.key === key);
  }

  get(key: string): string | undefined {
    return this.find(key)?.value;
  }

  /** Returns a copy with these changes, or the same object if they change nothing. */
  with(changes: ValueChanges, now: MonotonicMs): Values {
    let values: Values = this;
    for (const [key, value] of Object.entries(changes)) {
      if ((values.get(key) ?? null) === value) continue;
      const version = values.version + 1;
      const all = values.all.filter((versioned) => versioned.key !== key);
      if (value !== null) all.push({ key, value, version, setAt: now });
      values = new Values(version, all);
    }
    return values;
  }

  withNextVersion(): Values {
    return new Values(this.version + 1, this.all);
  }

  /** Returns the same values with versions above `version`, so that they replace older copies. */
  rewrittenAfter(version: number): Values {
    const firstVersion = Math.min(version, REWRITE_VERSION_MAX) + 1;
    const all = this.all.map((versioned, i) => ({ ...versioned, version: firstVersion + i }));
    return new Values(firstVersion + all.length, all);
  }

  /** Returns the delta that brings a copy at version `since` up to date. */
  deltaSince(since: number, now: MonotonicMs): Delta {
    const changed: DeltaValue[] = [];
    const kept: number[] = [];
    for (const { key, value, version, setAt } of this.all) {
      if (version > since) changed.push({ key, value, version, ageMs: Math.max(0, now - setAt) });
      else kept.push(version);
    }
    return { since, version: this.version, changed, kept };
  }

  /**
   * Returns the values after a delta. Returns the same object if the delta is outdated, or starts
   * from a version that we don't have yet.
   */
  merge({ since, version, changed, kept }: Delta, now: MonotonicMs): Values {
    if (version <= this.version || since > this.version) return this;
    const all = this.all.filter((versioned) => kept.includes(versioned.version));
    for (const { ageMs, ...versioned } of changed) {
      all.push({ ...versioned, setAt: asMonotonic(now - ageMs) });
    }
    return new Values(version, all);
  }
}
