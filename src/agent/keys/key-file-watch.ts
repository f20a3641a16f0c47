// A gossip-only agent has nowhere to store a key. If it took one from a peer or a command, it would
// go back to its key file at the next restart, and be locked out. So that file is its only source
// of keys, and it follows the file while it runs: a restart never changes which keys it has.

import { stat } from 'node:fs/promises';
import { OperationalError } from '../../base/errors.ts';
import type { AgentContext, Problem } from '../context.ts';
import type { Logger } from '../log/log.ts';
import { readKeyring } from '../state/keyring-file.ts';
import type { KeyManager } from './key-manager.ts';

const POLL_INTERVAL_MS = 2000;

interface KeyFileWatchDependencies extends Pick<AgentContext, 'after'> {
  readonly path: string;
  readonly manager: KeyManager;
  readonly logger: Pick<Logger, 'warn'>;
}

export class KeyFileWatch {
  readonly #deps: KeyFileWatchDependencies;
  /** Identifies the version of the file that we last read. */
  #version: string | null = null;
  #problem: Problem | null = null;

  constructor(deps: KeyFileWatchDependencies) {
    this.#deps = deps;
  }

  get problem(): Problem | null {
    return this.#problem;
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
    const { path, manager } = this.#deps;
    try {
      const keyring = readKeyring(path);
      if (keyring === null) return this.#report(`there is no key file ${path}`);
      await manager.replace(keyring.withoutExpired(Date.now()));
      this.#problem = null;
    } catch (thrown) {
      if (!(thrown instanceof OperationalError)) throw thrown;
      this.#report(thrown.message);
    }
  }

  #report(reason: string): void {
    const message = `${reason}. This agent keeps the keys that it had, until it exits`;
    if (message !== this.#problem?.message) this.#deps.logger.warn({ reason }, 'keys-not-read');
    this.#problem = {
      code: 'key-unusable',
      message,
      hint: "install the file again, with mode 0640 and the agent's group: quorate help security",
    };
  }
}
