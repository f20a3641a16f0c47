// Works out from the events when this host last lost its lease without being asked to. The result
// is reported as a metric.
//
// Counting the fences of this process isn't enough. An agent that is fenced and then restarts may
// be gone before anybody reads its metrics. An agent that is killed, or whose disk fails, can't
// even record the fence. So we also read the events of the agent's earlier runs, and count it as a
// fence if a run still had its lease and ended without stopping or leaving cleanly.

import { type LoggedEvent, runOf } from './event-log.ts';

export class LastFence {
  #timeMs = 0;
  /** The `quorate` event that began the current lease, or null if that lease has ended. */
  #leaseStartEvent: LoggedEvent | null = null;

  /**
   * The Unix time of the last fence, or 0 if we know of none. If a run couldn't record its fence,
   * we use the time of the first event that we see from a later run.
   */
  get timeMs(): number {
    return this.#timeMs;
  }

  /**
   * Takes note of an event. Events must be passed in order, beginning with those of earlier runs.
   */
  track(event: LoggedEvent): void {
    const { id, type, member, occurredAt } = event;
    const wasKilled =
      this.#leaseStartEvent !== null && runOf(this.#leaseStartEvent.id) !== runOf(id);
    const isCleanExit = type === 'member-stopped' || type === 'member-left';
    if (type === 'fenced' || wasKilled) {
      this.#timeMs = Date.parse(occurredAt);
      this.#leaseStartEvent = null;
    }
    if (isCleanExit && member === this.#leaseStartEvent?.member) this.#leaseStartEvent = null;
    if (type === 'quorate') this.#leaseStartEvent = event;
  }
}
