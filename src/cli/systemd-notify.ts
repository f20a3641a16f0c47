// Tells systemd that we're ready (Type=notify) and still making progress (WatchdogSec=). Both the
// agent and the service supervisor use it. Node has no Unix datagram sockets, so each message
// spawns `systemd-notify`, which takes 10 to 20 ms.

import { execFile } from 'node:child_process';
import { escapeText, type Io } from './output.ts';

/** We ping several times per watchdog interval, so that one lost ping isn't fatal. */
const PINGS_PER_INTERVAL = 4;

export class SystemdNotifier {
  readonly #socket: string | undefined;
  readonly #watchdogMs: number;
  readonly #err: Io['err'];

  constructor(env: NodeJS.ProcessEnv, err: Io['err']) {
    this.#socket = env.NOTIFY_SOCKET;
    this.#watchdogMs = Number(env.WATCHDOG_USEC ?? 0) / 1000;
    this.#err = err;
    // Our child processes must not send notifications on our behalf.
    for (const name of ['NOTIFY_SOCKET', 'WATCHDOG_USEC', 'WATCHDOG_PID']) delete env[name];
  }

  /**
   * Reports readiness, and then pings the watchdog for as long as `progress` keeps growing. If it
   * stalls, so do the pings, and systemd restarts the agent.
   *
   * Stopping can take up to an hour, because commands get the grace period that they asked for. So
   * while the agent is stopping, each ping also extends TimeoutStopSec=.
   */
  notifyReady(progress: () => number, isStopping: () => boolean): void {
    if (this.#socket === undefined) return;
    this.#notify('READY=1');
    if (this.#watchdogMs === 0) return;
    let last = progress();
    const pingWatchdog = (): void => {
      const current = progress();
      if (current !== last) {
        this.#notify(
          'WATCHDOG=1',
          ...(isStopping() ? [`EXTEND_TIMEOUT_USEC=${this.#watchdogMs * 1000}`] : []),
        );
      }
      last = current;
    };
    setInterval(pingWatchdog, this.#watchdogMs / PINGS_PER_INTERVAL).unref();
  }

  /** Sets the line that `systemctl status` shows. */
  notifyStatus(text: string): void {
    if (this.#socket !== undefined) this.#notify(`STATUS=${text}`);
  }

  #notify(...state: string[]): void {
    const env = { PATH: process.env.PATH, NOTIFY_SOCKET: this.#socket };
    execFile('systemd-notify', state, { env }, (error, _, reason) => {
      if (error === null) return;
      this.#err.write(`quorate: cannot notify systemd of ${state.join(' ')}: ${escapeText(reason.trim() || error.message)}
  → check that systemd-notify works, or remove Type=notify and WatchdogSec= from the unit; otherwise systemd will kill this agent\n`);
    });
  }
}
