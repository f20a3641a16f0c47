// Detects whether a signal was sent to `quorate run` alone, or to its command as well.
//
// systemd (with KillMode=control-group) and `pm2 stop` signal every process. If `run` forwarded
// such a signal, the command would get it twice, and many programs take the second as an order to
// exit at once. So we keep an idle process around as a decoy: if it dies of the same signal, the
// command has received it too.

import { type ChildProcess, spawn } from 'node:child_process';
import type { Socket } from 'node:net';

/** How long we give the decoy to die of the same signal. */
const DECOY_WAIT_MS = 50;

export class SignalDecoy {
  #decoy = startDecoy();

  /** Finds out whether the command also got a signal that we received, and tells `onResult`. */
  check(name: NodeJS.Signals, onResult: (isSentToAll: boolean) => void): void {
    setTimeout(() => {
      // If we were paused, the timer fires before Node reports the decoy's exit. Let Node catch up
      // first.
      setImmediate(() => {
        const isSentToAll = this.#decoy.signalCode === name;
        if (isSentToAll) this.#decoy = startDecoy();
        onResult(isSentToAll);
      });
    }, DECOY_WAIT_MS);
  }

  end(): void {
    this.#decoy.kill('SIGKILL');
  }
}

/**
 * Spawns a decoy. Like the command, it has its own Unix session, so signals from the terminal don't
 * reach it.
 */
function startDecoy(): ChildProcess {
  const decoy = spawn('cat', { stdio: ['pipe', 'ignore', 'ignore'], detached: true });
  decoy.on('error', () => {});
  decoy.unref();
  (decoy.stdin as Socket | null)?.on('error', () => {}).unref();
  return decoy;
}
