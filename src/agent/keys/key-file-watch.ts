// Polls the key file that the operator provided. What we do with it depends on the kind of agent.
//
// A gossip-only agent has no state directory. If it took a key from a peer or from `quorate key
// add`, it would lose that key at its next restart, and be locked out. So such an agent *follows*
// the file: whenever the file changes, the file's keys replace the agent's.
//
// Other agents copy the keys into their state directory at the first start, and only fall back on
// the file if they lose that copy. But the file may still hold a key that an operator has replaced,
// perhaps after a leak, and falling back would mean trusting that key again. The agent can't write
// to the file, so it reports the leftover key as a problem.

import { stat } from 'node:fs/promises';
import { OperationalError } from '../../base/errors.ts';
import { shellWord } from '../../base/shell-word.ts';
import { type Keyring, keyIdText } from '../../network/encryption/index.ts';
import type { AgentContext, Problem } from '../context.ts';
import type { Logger } from '../log/log.ts';
import { readKeyring } from '../state/keyring-file.ts';
import type { KeyManager } from './key-manager.ts';

const POLL_INTERVAL_MS = 2000;

interface KeyFileWatchDependencies extends Pick<AgentContext, 'after' | 'view'> {
  readonly path: string;
  /** The copy of the keys in the state directory, if the agent has one. */
  readonly storedPath: string;
  /** Whether the file's keys replace the agent's, as they do on a gossip-only agent. */
  readonly isFollowed: boolean;
  readonly manager: KeyManager;
  readonly logger: Pick<Logger, 'warn'>;
}

export class KeyFileWatch {
  readonly #deps: KeyFileWatchDependencies;
  /** The file's inode, size and ctime at the last poll, by which we notice a change. */
  #fileFingerprint: string | null = null;
  /** The keys in the file, or null if we couldn't read it. */
  #keysInFile: Keyring | null = null;
  /** Why we can't use the file that we follow, or null if we can. */
  #unusableProblem: Problem | null = null;

  constructor(deps: KeyFileWatchDependencies) {
    this.#deps = deps;
  }

  get problem(): Problem | null {
    return this.#deps.isFollowed ? this.#unusableProblem : this.#leftoverProblem();
  }

  /**
   * Reads the file if it has changed, or if we follow it and it was unusable. Then schedules the
   * next poll. The read is synchronous, so a hung file server would stall the agent. That is why we
   * first look for a change with an asynchronous `stat`.
   */
  async poll(): Promise<void> {
    const fingerprint = await stat(this.#deps.path).then(
      ({ ino, size, ctimeMs }) => `${ino} ${size} ${ctimeMs}`,
      () => 'missing',
    );
    if (fingerprint !== this.#fileFingerprint || this.#unusableProblem !== null) await this.#read();
    this.#fileFingerprint = fingerprint;
    this.#deps.after(POLL_INTERVAL_MS, () => void this.poll());
  }

  async #read(): Promise<void> {
    const { path, isFollowed, manager } = this.#deps;
    this.#keysInFile = null;
    try {
      this.#keysInFile = readKeyring(path);
      if (this.#keysInFile === null) return this.#reportUnusable(`there is no key file ${path}`);
      if (isFollowed) await manager.replace(this.#keysInFile.withoutExpired(Date.now()));
      this.#unusableProblem = null;
    } catch (thrown) {
      if (!(thrown instanceof OperationalError)) throw thrown;
      this.#reportUnusable(thrown.message);
    }
  }

  /**
   * Returns a problem if the file has a key that we don't accept, unless our current key came from
   * a rotation (`quorate key rotate`).
   */
  #leftoverProblem(): Problem | null {
    const { path, storedPath, manager, view } = this.#deps;
    const { keyring } = manager;
    const inFile = this.#keysInFile?.withoutExpired(Date.now()).all ?? [];
    const leftover = inFile.find(({ id }) => keyring.get(id) === undefined);
    // Rotations are routine and never update key files, so an outdated file is expected.
    if (leftover === undefined || keyring.first.isShared) return null;
    const overwriteHint = `overwrite the file with the key ${keyIdText(keyring.first.id)}`;
    return {
      code: 'key-leftover',
      message:
        `${path} contains the key ${keyIdText(leftover.id)}, which this agent doesn't accept. ` +
        'It would trust that key if it lost its state directory',
      // If our key hasn't got us into a cluster, the operator has probably corrected the file.
      hint:
        view().clusterId === null
          ? "if that is the cluster's key, stop the agent, " +
            `run rm ${shellWord(storedPath)}, and start it again. Otherwise ${overwriteHint}`
          : `unless a change to that key is under way, ${overwriteHint}: quorate help security`,
    };
  }

  /** If we follow the file, records why it is unusable, and logs the reason if it is new. */
  #reportUnusable(reason: string): void {
    if (!this.#deps.isFollowed) return;
    const message = `${reason}. This agent keeps the keys that it had, until it exits`;
    if (message !== this.#unusableProblem?.message) {
      this.#deps.logger.warn({ reason }, 'keys-not-read');
    }
    this.#unusableProblem = {
      code: 'key-unusable',
      message,
      hint: "install the file again, with mode 0640 and the agent's group: quorate help security",
    };
  }
}
