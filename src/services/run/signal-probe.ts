// Detects whether a signal was sent to all processes of a service, as systemd (KillMode=control-group) and `pm2 stop` do. Then the command
// already has it, and `run` must not forward it, because many programs exit immediately at the second signal. A helper process shows this:
// it dies of the signal.

import { type ChildProcess, spawn } from 'node:child_process';
import type { Socket } from 'node:net';

/** The time until the helper process has died of the same signal. */
const SIGNALS_APART_MS = 50;

export class SignalProbe {
  #process = start();

  /** Call this for each signal. `onResult` is called with whether the command has received it, too. */
  check(name: NodeJS.Signals, onResult: (isSentToAll: boolean) => void): void {
    setTimeout(() => {
      // After a pause of this process, its timers run before it hears of the death.
      setImmediate(() => {
        const isSentToAll = this.#process.signalCode === name;
        if (isSentToAll) this.#process = start();
        onResult(isSentToAll);
      });
    }, SIGNALS_APART_MS);
  }

  end(): void {
    this.#process.kill('SIGKILL');
  }
}

/** It has its own session, like the command, so that a signal of the terminal does not reach it. */
function start(): ChildProcess {
  const probe = spawn('cat', { stdio: ['pipe', 'ignore', 'ignore'], detached: true });
  probe.on('error', () => {});
  probe.unref();
  (probe.stdin as Socket | null)?.on('error', () => {}).unref();
  return probe;
}
