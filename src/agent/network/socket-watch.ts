// Restores the file of a listening socket if it is deleted, for example by a cleanup job. Without the file no command finds the agent, and
// `quorate run` would stop its command when the lease ends.

import { OperationalError } from '../../base/errors.ts';
import type { Logger } from '../log/log.ts';
import type { SocketFile } from './unix-socket.ts';

export interface SocketWatchDependencies {
  readonly sockets: () => readonly SocketFile[];
  readonly logger: Pick<Logger, 'warn'>;
  /** Several times per lease, so that the file is restored in time. */
  readonly everyMs: () => number;
  readonly after: (ms: number, callback: () => void) => () => void;
}

export class SocketWatch {
  readonly #deps: SocketWatchDependencies;
  /** Sockets that could not be restored. Each is reported once. */
  readonly #lost = new Set<string>();

  constructor(deps: SocketWatchDependencies) {
    this.#deps = deps;
  }

  begin(): void {
    this.#deps.after(this.#deps.everyMs(), () => void this.#poll());
  }

  async #poll(): Promise<void> {
    for (const socket of this.#deps.sockets()) if (!socket.isThere()) await this.#restore(socket);
    this.begin();
  }

  async #restore({ path, restore }: SocketFile): Promise<void> {
    const { logger } = this.#deps;
    try {
      await restore();
      this.#lost.delete(path);
      logger.warn({ socket: path, reason: 'its file had been removed' }, 'listening-again');
    } catch (thrown) {
      if (!(thrown instanceof OperationalError)) throw thrown;
      if (!this.#lost.has(path))
        logger.warn(
          { socket: path, reason: thrown.message, hint: thrown.hint },
          'socket-file-lost',
        );
      this.#lost.add(path);
    }
  }
}
