// Owns the key ring of a running agent. Every change is written to disk before it takes effect, so
// that a restart doesn't lose a key that is in use. Only `useClusterKey` survives a failed write.

import { OperationalError } from '../../base/errors.ts';
import {
  KEYS_MAX,
  keyIdText,
  parseKeyId,
  Ring,
  type RingKey,
} from '../../network/encryption/index.ts';
import type { Logger } from '../log/log.ts';
import { writeRing } from '../state/ring-file.ts';

export interface KeyManagerDependencies {
  /** Null if changes only last until the agent exits. */
  readonly stateDir: string | null;
  readonly ring: Ring;
  readonly logger: Pick<Logger, 'info' | 'warn'>;
}

export class KeyManager {
  readonly #deps: KeyManagerDependencies;
  #ring: Ring;
  /** Updates run one at a time, each chained to this promise. */
  #lastUpdate: Promise<unknown> = Promise.resolve();

  constructor(deps: KeyManagerDependencies) {
    this.#deps = deps;
    this.#ring = deps.ring;
  }

  get ring(): Ring {
    return this.#ring;
  }

  /** Throws `key-refused` if this agent does not have the key. */
  require(id: number): void {
    requireKey(this.#ring, id);
  }

  /** Removes expired keys. If the write fails, the next call tries again. */
  async expire(): Promise<void> {
    if (this.#ring.withoutExpired(Date.now()) !== this.#ring)
      await this.#update((ring) => ring.withoutExpired(Date.now()), 'an old key has expired').catch(
        () => {},
      );
  }

  async add(held: RingKey): Promise<void> {
    await this.#update((ring) => {
      const next = ring.add(held);
      if (next !== null) return next;
      throw keyRefusedError(
        `this agent already accepts ${ring.all.length} keys, and ${KEYS_MAX} is the maximum`,
        'remove a key that you no longer need: quorate key drop ID',
      );
    }, 'added');
  }

  async use(id: number, reason: string): Promise<void> {
    await this.#update((ring) => {
      requireKey(ring, id);
      return ring.use(id, Date.now());
    }, reason);
  }

  /**
   * Switches to the key that the cluster has chosen, even if the ring can't be saved. After a
   * restart, the cluster state tells us about the choice again.
   */
  async useClusterKey(id: number): Promise<void> {
    await this.#update((ring) => ring.use(id, Date.now()), 'the cluster state names it', {
      mustBeWritten: false,
    });
  }

  async drop(id: number): Promise<void> {
    await this.#update((ring) => {
      if (requireKey(ring, id) !== ring.first) return ring.drop(id);
      throw keyRefusedError(
        `this agent encrypts with the key ${keyIdText(id)}`,
        'switch to another key first: quorate key use ID',
      );
    }, 'dropped');
  }

  /** Takes over the keys of a key file. Those that we already had keep their age. */
  async replace({ all }: Ring): Promise<void> {
    await this.#update((ring) => {
      const next = new Ring(
        all.map((held) => ({
          ...held,
          sinceMs: held.sinceMs ?? ring.get(held.id)?.sinceMs ?? Date.now(),
        })),
      );
      return next.print() === ring.print() ? ring : next;
    }, 'the key file has changed');
  }

  #update(
    next: (ring: Ring) => Ring,
    reason: string,
    { mustBeWritten = true } = {},
  ): Promise<void> {
    const change = this.#lastUpdate
      .catch(() => {})
      .then(async () => {
        const before = this.#ring;
        const ring = next(before);
        if (ring === before) return;
        const { stateDir } = this.#deps;
        if (stateDir !== null)
          await writeRing(stateDir, ring).catch((thrown: Error) => {
            if (mustBeWritten) throw thrown;
            this.#deps.logger.warn({ reason: thrown.message }, 'keys-not-written');
          });
        this.#ring = ring;
        this.#deps.logger.info(
          {
            encryptsWith: keyIdText(ring.first.id),
            accepted: ring.all.map(({ id }) => keyIdText(id)),
            reason,
          },
          'key-changed',
        );
      });
    this.#lastUpdate = change;
    return change;
  }
}

/** Throws `key-refused` if the text is not a key id. */
export function keyIdIn(text: string): number {
  const id = parseKeyId(text);
  if (id !== null) return id;
  throw keyRefusedError(
    'this is not a key id, which is six hexadecimal digits',
    'list the ids: quorate key',
  );
}

export function keyRefusedError(message: string, hint: string): OperationalError {
  return new OperationalError('key-refused', message, hint);
}

function requireKey(ring: Ring, id: number): RingKey {
  const held = ring.get(id);
  if (held !== undefined) return held;
  throw keyRefusedError(
    `this agent does not have the key ${keyIdText(id)}`,
    'list its keys: quorate key; add one: quorate key add FILE',
  );
}
