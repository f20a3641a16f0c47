// Tells systemd that we're ready (Type=notify) and still making progress (WatchdogSec=). Both the
// agent and the service supervisor use it. Node has no Unix datagram sockets, so each message
// spawns `systemd-notify`, which takes 10 to 20 ms.

import { execFile } from 'node:child_process';
import { escapeText, type Io } from './output.ts';

/** We ping several times per watchdog interval, so that one lost ping doesn't get us killed. */
const PINGS_PER_INTERVAL = 4;

/** Sends notifications to systemd, or does nothing if NOTIFY_SOCKET isn't set. */
export class SystemdNotifier {
  readonly #socket: string | undefined;
  /** The unit's WatchdogSec= in milliseconds, or 0 if it has no watchdog. */
  readonly #watchdogMs: number;
  readonly #err: Io['err'];

  constructor(env: NodeJS.ProcessEnv, err: Io['err']) {
    this.#socket = env.NOTIFY_SOCKET;
    this.#watchdogMs = Number(env.WATCHDOG_USEC ?? 0) / 1000;
    this.#err = err;
    // We remove systemd's variables, so that our child processes can't inherit them and notify
    // systemd in our name.
    for (const name of ['NOTIFY_SOCKET', 'WATCHDOG_USEC', 'WATCHDOG_PID']) delete env[name];
  }

  /**
   * Reports that we are ready, and starts pinging systemd's watchdog. `readProgress` returns a
   * number that keeps changing while we are healthy, such as a count of ticks. If that number stops
   * changing, we stop pinging, and systemd restarts us.
   *
   * While `isStopping` returns true, each ping also extends TimeoutStopSec=. Otherwise systemd
   * could kill us while we wait for running work, whose grace period may be up to an hour.
   */
  notifyReady(readProgress: () => number, isStopping: () => boolean): void {
    if (this.#socket === undefined) return;
    this.#notify('READY=1');
    if (this.#watchdogMs === 0) return;
    let lastProgress = readProgress();
    const pingWatchdog = (): void => {
      const current = readProgress();
      if (current !== lastProgress) {
        this.#notify(
          'WATCHDOG=1',
          ...(isStopping() ? [`EXTEND_TIMEOUT_USEC=${this.#watchdogMs * 1000}`] : []),
        );
      }
      lastProgress = current;
    };
    setInterval(pingWatchdog, this.#watchdogMs / PINGS_PER_INTERVAL).unref();
  }

  /** Sets the line that `systemctl status` shows. */
  notifyStatus(text: string): void {
    if (this.#socket !== undefined) this.#notify(`STATUS=${text}`);
  }

  #notify(...assignments: string[]): void {
    const env = { PATH: process.env.PATH, NOTIFY_SOCKET: this.#socket };
    execFile('systemd-notify', assignments, { env }, (error, _, stderr) => {
      if (error === null) return;
      this.#err.write(`quorate: cannot notify systemd of ${assignments.join(' ')}: ${escapeText(stderr.trim() || error.message)}
  → check that systemd-notify works, or remove Type=notify and WatchdogSec= from the unit; otherwise systemd will kill this agent\n`);
    });
  }
}
