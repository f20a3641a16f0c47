// A gossip-only agent has nowhere to store a key. If it took one from a peer or a command, it would
// go back to its key file at the next restart, and be locked out. So that file is its only source
// of keys, and it follows the file while it runs: a restart never changes which keys it has.
//
// Other agents only go back to their key file if they lose their state. They can't write it, so they
// report a key that is left in it after an operator has replaced that key, perhaps after a leak.

import { stat } from 'node:fs/promises';
import { OperationalError } from '../../base/errors.ts';
import { type Keyring, keyIdText } from '../../network/encryption/index.ts';
import type { AgentContext, Problem } from '../context.ts';
import type { Logger } from '../log/log.ts';
import { readKeyring } from '../state/keyring-file.ts';
import type { KeyManager } from './key-manager.ts';

const POLL_INTERVAL_MS = 2000;

interface KeyFileWatchDependencies extends Pick<AgentContext, 'after'> {
  readonly path: string;
  readonly isFollowed: boolean;
  readonly manager: KeyManager;
  readonly logger: Pick<Logger, 'warn'>;
}

export class KeyFileWatch {
  readonly #deps: KeyFileWatchDependencies;
  /** Identifies the version of the file that we last read. */
  #version: string | null = null;
  #content: Keyring | null = null;
  #problem: Problem | null = null;

  constructor(deps: KeyFileWatchDependencies) {
    this.#deps = deps;
  }

  get problem(): Problem | null {
    return this.#deps.isFollowed ? this.#problem : this.#leftoverProblem();
  }

  /** A hung file server must not stall the agent, so we only read a file that has changed. */
  async poll(): Promise<void> {
    const version = await stat(this.#deps.path).then(
      ({ ino, size, ctimeMs }) => `${ino} ${size} ${ctimeMs}`,
      () => 'missing',
    );
    if (version !== this.#version || this.#problem !== null) await this.#read();
    this.#version = version;
    this.#deps.after(POLL_INTERVAL_MS, () => void this.poll());
  }

  async #read(): Promise<void> {
    const { path, isFollowed, manager } = this.#deps;
    this.#content = null;
    try {
      this.#content = readKeyring(path);
      if (this.#content === null) return this.#report(`there is no key file ${path}`);
      if (isFollowed) await manager.replace(this.#content.withoutExpired(Date.now()));
      this.#problem = null;
    } catch (thrown) {
      if (!(thrown instanceof OperationalError)) throw thrown;
      this.#report(thrown.message);
    }
  }

  #leftoverProblem(): Problem | null {
    const { path, manager } = this.#deps;
    const { keyring } = manager;
    const inFile = this.#content?.withoutExpired(Date.now()).all ?? [];
    const leftover = inFile.find(({ id }) => keyring.get(id) === undefined);
    // Rotation is routine, and leaves every key file behind.
    if (leftover === undefined || keyring.first.isShared) return null;
    return {
      code: 'key-leftover',
      message:
        `${path} contains the key ${keyIdText(leftover.id)}, which this agent doesn't accept. ` +
        'It would trust that key if it lost its state directory',
      hint:
        `unless a change to that key is under way, overwrite the file with the key ` +
        `${keyIdText(keyring.first.id)}: quorate help security`,
    };
  }

  #report(reason: string): void {
    if (!this.#deps.isFollowed) return;
    const message = `${reason}. This agent keeps the keys that it had, until it exits`;
    if (message !== this.#problem?.message) this.#deps.logger.warn({ reason }, 'keys-not-read');
    this.#problem = {
      code: 'key-unusable',
      message,
      hint: "install the file again, with mode 0640 and the agent's group: quorate help security",
    };
  }
}
