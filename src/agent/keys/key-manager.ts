// Owns the keyring of a running agent. If the agent has a state directory, every change is saved
// there before it takes effect, so that a restart doesn't lose a key that is in use. If the write
// fails, the change is abandoned, except in `followCluster`.
//
// A new key comes either from a *rotation*, in which an agent generates the key and passes it to
// the others, or from an operator who adds it to each host *by hand*, for example after a leak.
// network/encryption/keyring.ts has the details.

import { OperationalError } from '../../base/errors.ts';
import {
  type HeldKey,
  KEYS_MAX,
  type Key,
  Keyring,
  keyIdText,
  parseKeyId,
} from '../../network/encryption/index.ts';
import type { Logger } from '../log/log.ts';
import { writeKeyring } from '../state/keyring-file.ts';

export interface KeyManagerDependencies {
  /** Where the keyring is saved. If null, changes only last until the agent exits. */
  readonly stateDir: string | null;
  readonly keyring: Keyring;
  readonly logger: Pick<Logger, 'info' | 'warn'>;
  readonly onChange: () => void;
}

export class KeyManager {
  readonly #deps: KeyManagerDependencies;
  #keyring: Keyring;
  /** The most recently queued update. The next one waits for it, so they run one at a time. */
  #lastUpdate: Promise<unknown> = Promise.resolve();

  constructor(deps: KeyManagerDependencies) {
    this.#deps = deps;
    this.#keyring = deps.keyring;
  }

  get keyring(): Keyring {
    return this.#keyring;
  }

  /** Returns the key with this id. Throws `key-refused` if this agent does not have the key. */
  require(id: number): HeldKey {
    return requireKey(this.#keyring, id);
  }

  /** Removes expired keys. If the write fails, the next call tries again. */
  async expire(): Promise<void> {
    if (this.#keyring.withoutExpired(Date.now()) !== this.#keyring) {
      await this.#update(
        (keyring) => keyring.withoutExpired(Date.now()),
        'an old key has expired',
      ).catch(() => {});
    }
  }

  async add(held: HeldKey): Promise<void> {
    await this.#update((keyring) => withKey(keyring, held), 'added');
  }

  /**
   * Adds the new key of a rotation, which expires unless the cluster chooses it. Throws
   * `key-refused` if an operator has added a key by hand that we haven't switched to yet.
   *
   * `requestKey` is the key that we were encrypting with when we fetched or generated `key`. If we
   * have switched keys since, `requestKey` may have leaked and `key` may come from an attacker, so
   * we ignore `key`.
   */
  async receive(key: Key, requestKey: Key): Promise<void> {
    await this.#update((keyring) => {
      if (keyring.pending !== undefined) {
        const id = keyIdText(keyring.pending.id);
        throw keyRefusedError(
          `the key ${id} was added by hand, and that change has to end before a rotation`,
          `finish it as in: quorate help security. Or, on each host: quorate key drop ${id}`,
        );
      }
      if (keyring.first.key !== requestKey) return keyring;
      // If an operator has replaced a key by hand, the old key may have leaked. Drop the old key
      // first, or an attacker could use it to ask us for the new key.
      const { replacedByHand } = keyring;
      const trusted = replacedByHand === undefined ? keyring : keyring.drop(replacedByHand.id);
      return withKey(trusted, Keyring.offer(key, Date.now()));
    }, 'added');
  }

  /** Starts to encrypt with a key that we already have. `reason` is for the log. */
  async use(id: number, reason: string): Promise<void> {
    await this.#update((keyring) => {
      requireKey(keyring, id);
      return keyring.switchTo(id, Date.now());
    }, reason);
  }

  /**
   * Switches to the key that the voters have agreed on, by applying `transform`. The switch takes
   * effect even if it can't be saved, because after a restart we learn again which key the voters
   * chose.
   */
  async followCluster(transform: (keyring: Keyring) => Keyring): Promise<void> {
    await this.#update(transform, 'the cluster state names it', { mustBeWritten: false });
  }

  async drop(id: number): Promise<void> {
    await this.#update((keyring) => {
      if (requireKey(keyring, id) !== keyring.first) return keyring.drop(id);
      throw keyRefusedError(
        `this agent encrypts with the key ${keyIdText(id)}`,
        'switch to another key first: quorate key use ID',
      );
    }, 'dropped');
  }

  /**
   * Replaces our keys with those of a key file. If the file doesn't say when a key was added
   * (`sinceMs`), we keep the time that we already have for that key, or else use the current time.
   */
  async replace({ all }: Keyring): Promise<void> {
    await this.#update((keyring) => {
      const next = new Keyring(
        all.map((held) => ({
          ...held,
          sinceMs: held.sinceMs ?? keyring.get(held.id)?.sinceMs ?? Date.now(),
        })),
      );
      return next.toText() === keyring.toText() ? keyring : next;
    }, 'the key file has changed');
  }

  /**
   * Queues a change. After the earlier changes, we apply `transform` to the keyring, save the
   * result and adopt it. To change nothing, `transform` returns its argument.
   */
  #update(
    transform: (keyring: Keyring) => Keyring,
    reason: string,
    { mustBeWritten = true } = {},
  ): Promise<void> {
    const update = this.#lastUpdate
      .catch(() => {})
      .then(async () => {
        const before = this.#keyring;
        const keyring = transform(before);
        if (keyring === before) return;
        const { stateDir } = this.#deps;
        if (stateDir !== null) {
          await writeKeyring(stateDir, keyring).catch((thrown: Error) => {
            if (mustBeWritten) throw thrown;
            this.#deps.logger.warn({ reason: thrown.message }, 'keys-not-written');
          });
        }
        this.#keyring = keyring;
        this.#deps.logger.info(
          {
            encryptsWith: keyIdText(keyring.first.id),
            accepted: keyring.all.map(({ id }) => keyIdText(id)),
            reason,
          },
          'key-changed',
        );
        this.#deps.onChange();
      });
    this.#lastUpdate = update;
    return update;
  }
}

/** Parses a key id that a user typed. Throws `key-refused` if the text is not a key id. */
export function requireKeyId(text: string): number {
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

/** Returns the keyring with `held` added. Throws `key-refused` if there is no room. */
function withKey(keyring: Keyring, held: HeldKey): Keyring {
  const next = keyring.add(held);
  if (next !== null) return next;
  throw keyRefusedError(
    `this agent already accepts ${keyring.all.length} keys, and ${KEYS_MAX} is the maximum`,
    'remove a key that you no longer need: quorate key drop ID',
  );
}

function requireKey(keyring: Keyring, id: number): HeldKey {
  const held = keyring.get(id);
  if (held !== undefined) return held;
  throw keyRefusedError(
    `this agent does not have the key ${keyIdText(id)}`,
    'list its keys: quorate key',
  );
}
