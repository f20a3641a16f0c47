// Lets parts of the agent gossip JSON, such as problems and service reports. They publish it as
// *values*: the key-value pairs that gossip spreads for each member. Tags are values too.
//
// All of a host's values share one size limit, so each publisher must keep to a fixed share of that
// limit. Otherwise a host with many failing services could use up the limit, and could no longer
// set a tag or announce that it is fenced. A test checks that there is still room for tags and that
// announcement when every publisher uses its full share.

import type { ValueChanges } from '../../membership/values/values.ts';
import type { NodeView, Values, VersionedValue } from '../../quorum/index.ts';
import type { AgentContext } from '../context.ts';
import type { Clock } from '../driver-interfaces.ts';

export function bytesOf({ key, value }: Pick<VersionedValue, 'key' | 'value'>): number {
  return key.length + Buffer.byteLength(value);
}

/** Returns the longest prefix of `items` whose sizes add up to at most `bytesMax`. */
export function takeWhileFits<T>(
  items: readonly T[],
  bytesMax: number,
  sizeOf: (item: T) => number,
): readonly T[] {
  let bytes = 0;
  for (const [index, item] of items.entries()) {
    bytes += sizeOf(item);
    if (bytes > bytesMax) return items.slice(0, index);
  }
  return items;
}

/**
 * Returns the values that this agent has published. Returns null if the member list shows another
 * host under our name, because the list then has no row for this agent.
 */
function ownValues(view: NodeView, clock: Pick<Clock, 'nowMs'>): Values | null {
  const ownRow = view.member(view.name, clock.nowMs());
  return ownRow?.isSelf ? ownRow.values : null;
}

export interface GossipDependencies extends Pick<AgentContext, 'view' | 'command' | 'after'> {
  readonly clock: Pick<Clock, 'nowMs'>;
}

/** Publishes JSON as gossiped values, and validates what other hosts have published. */
export class JsonValues {
  /** How many values `parse` has rejected. */
  readonly dropped = new Map<'value-invalid', number>();
  /**
   * Caches the results of `parse`. A `VersionedValue` is immutable, so a result
   * never goes stale.
   */
  readonly #parsed = new WeakMap<VersionedValue, unknown>();
  readonly #deps: GossipDependencies;

  constructor(dependencies: GossipDependencies) {
    this.#deps = dependencies;
  }

  /** Parses and validates a value's JSON. Returns undefined if the value is missing or invalid. */
  parse<T>(
    versioned: VersionedValue | undefined,
    check: (value: unknown) => T | undefined,
  ): T | undefined {
    if (versioned === undefined) return undefined;
    if (!this.#parsed.has(versioned)) {
      const parsed = check(parseJson(versioned.value));
      if (parsed === undefined) {
        this.dropped.set('value-invalid', (this.dropped.get('value-invalid') ?? 0) + 1);
      }
      this.#parsed.set(versioned, parsed);
    }
    return this.#parsed.get(versioned) as T | undefined;
  }

  /**
   * Sets or deletes values of this host. We ignore the result, since each publisher's share fits
   * within the size limit. The change can still be lost if the agent is stopping or its command
   * queue is full.
   */
  publish(changes: ValueChanges): void {
    this.#deps.command({ kind: 'set-values', changes }, () => {});
  }

  publishedValues(): Values | null {
    return ownValues(this.#deps.view(), this.#deps.clock);
  }

  ageMsOf({ setAt }: VersionedValue): number {
    return Math.max(0, this.#deps.clock.nowMs() - setAt);
  }
}

function parseJson(value: string): unknown {
  try {
    return JSON.parse(value);
  } catch {
    return undefined;
  }
}
