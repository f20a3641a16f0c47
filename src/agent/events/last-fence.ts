// Works out when this host was last fenced, that is, lost its lease against its will. The result is
// reported as a metric.
//
// We also read the events of earlier *runs* (earlier starts of the agent), because a fenced agent
// may restart before anybody reads its metrics.
//
// An agent that is killed, or whose disk fails, can't record a fence. So we also count a run as
// fenced if it ended with a lease, and without a clean stop or leave.

import { type LoggedEvent, runOf } from './event-log.ts';

export class LastFence {
  #timeMs = 0;
  /** The `quorate` event that began the current lease, or null if that lease has ended. */
  #leaseStartEvent: LoggedEvent | null = null;

  /**
   * The Unix time of the last fence, or 0 if we know of no fence. If a run couldn't record its
   * fence, we use the time of the first event that we see from a later run.
   */
  get timeMs(): number {
    return this.#timeMs;
  }

  /** Processes an event. Pass events in order, beginning with those of earlier runs. */
  track(event: LoggedEvent): void {
    const { id, type, member, occurredAt } = event;
    const hasRunEndedWithLease =
      this.#leaseStartEvent !== null && runOf(this.#leaseStartEvent.id) !== runOf(id);
    const isCleanExit = type === 'member-stopped' || type === 'member-left';
    if (type === 'fenced' || hasRunEndedWithLease) {
      this.#timeMs = Date.parse(occurredAt);
      this.#leaseStartEvent = null;
    }
    if (isCleanExit && member === this.#leaseStartEvent?.member) this.#leaseStartEvent = null;
    if (type === 'quorate') this.#leaseStartEvent = event;
  }
}
