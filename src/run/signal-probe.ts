// Detects whether a signal was sent to just us or to all of a service's processes.
//
// systemd (with KillMode=control-group) and `pm2 stop` signal every process. If `run` forwarded
// such a signal, the command would get it twice, and many programs take the second as an order to
// exit at once. So we keep an idle helper process around: if it dies of the same signal, the
// command has received it too.

import { type ChildProcess, spawn } from 'node:child_process';
import type { Socket } from 'node:net';

/** How long we give the helper to die of the same signal. */
const SIGNALS_APART_MS = 50;

export class SignalProbe {
  #helper = startHelper();

  /** Call this for each signal. `onResult` learns whether the command received it too. */
  check(name: NodeJS.Signals, onResult: (isSentToAll: boolean) => void): void {
    setTimeout(() => {
      // If we were paused, our timers fire before we learn of the helper's death.
      setImmediate(() => {
        const isSentToAll = this.#helper.signalCode === name;
        if (isSentToAll) this.#helper = startHelper();
        onResult(isSentToAll);
      });
    }, SIGNALS_APART_MS);
  }

  end(): void {
    this.#helper.kill('SIGKILL');
  }
}

/** Like the command, the helper has its own session, out of reach of the terminal's signals. */
function startHelper(): ChildProcess {
  const probe = spawn('cat', { stdio: ['pipe', 'ignore', 'ignore'], detached: true });
  probe.on('error', () => {});
  probe.unref();
  (probe.stdin as Socket | null)?.on('error', () => {}).unref();
  return probe;
}
