// Notifies systemd that the agent is ready (Type=notify), and that the agent or the supervisor of services still works (WatchdogSec=). Node has
// no Unix datagram sockets, so each message starts `systemd-notify`, which takes 10 to 20 ms.

import { execFile } from 'node:child_process';
import { escapeText, type Io } from './output.ts';

/** Messages per watchdog interval, so that up to three can fail. */
const PINGS_PER_INTERVAL = 4;

export class SystemdNotifier {
  readonly #socket: string | undefined;
  readonly #watchdogMs: number;
  readonly #err: Io['err'];

  constructor(env: NodeJS.ProcessEnv, err: Io['err']) {
    this.#socket = env.NOTIFY_SOCKET;
    this.#watchdogMs = Number(env.WATCHDOG_USEC ?? 0) / 1000;
    this.#err = err;
    // Processes that the agent starts must not send notifications for it.
    for (const name of ['NOTIFY_SOCKET', 'WATCHDOG_USEC', 'WATCHDOG_PID']) delete env[name];
  }

  /**
   * `progress` grows while the agent works. If it stops growing, no more notifications are sent, and systemd restarts the agent. A stop can
   * take an hour, because commands have the time to end that they asked for. So the agent extends TimeoutStopSec= while it works.
   */
  started(progress: () => number, isStopping: () => boolean): void {
    if (this.#socket === undefined) return;
    this.#notify('READY=1');
    if (this.#watchdogMs === 0) return;
    let last = progress();
    const pingWatchdog = (): void => {
      const current = progress();
      if (current !== last)
        this.#notify(
          'WATCHDOG=1',
          ...(isStopping() ? [`EXTEND_TIMEOUT_USEC=${this.#watchdogMs * 1000}`] : []),
        );
      last = current;
    };
    setInterval(pingWatchdog, this.#watchdogMs / PINGS_PER_INTERVAL).unref();
  }

  #notify(...state: string[]): void {
    const env = { PATH: process.env.PATH, NOTIFY_SOCKET: this.#socket };
    execFile('systemd-notify', state, { env }, (error, _, reason) => {
      if (error === null) return;
      this.#err.write(`quorate: systemd cannot be told ${state.join(' ')}: ${escapeText(reason.trim() || error.message)}
  → see that systemd-notify works, or take Type=notify and WatchdogSec= out of the unit: else systemd ends this agent\n`);
    });
  }
}
