// Recreates the API's socket file if something deletes it, such as a /tmp cleaner. Without it, no
// command could find the agent, and `quorate run` would stop its work when the lease ran out.

import { OperationalError } from '../../base/errors.ts';
import type { Logger } from '../log/log.ts';
import type { SocketFile } from './unix-socket.ts';

export interface SocketWatchDependencies {
  readonly sockets: () => readonly SocketFile[];
  readonly logger: Pick<Logger, 'warn'>;
  /** Should be several times per lease, so that the file is back before a lease runs out. */
  readonly everyMs: () => number;
  readonly after: (ms: number, callback: () => void) => () => void;
}

export class SocketWatch {
  readonly #deps: SocketWatchDependencies;
  /** Sockets that we couldn't restore, so that we report each only once. */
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
      if (!this.#lost.has(path)) {
        logger.warn(
          { socket: path, reason: thrown.message, hint: thrown.hint },
          'socket-file-lost',
        );
      }
      this.#lost.add(path);
    }
  }
}
