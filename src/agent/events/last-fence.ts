// Works out from the events when this host last lost its lease without being asked to.
//
// An agent that is fenced and then restarts may never be asked for its counters. One that is
// killed, or whose disk fails, can't even record the fence. So we also read the events of earlier
// runs, and count a run that ended with a lease but without a goodbye.

import { type LoggedEvent, runOf } from './event-log.ts';

export class LastFence {
  #timeMs = 0;
  /** The `quorate` event of a lease that hasn't ended yet. */
  #lease: LoggedEvent | null = null;

  /** A Unix time, or 0 if we know of no fence. An unrecorded one dates from the next start. */
  get timeMs(): number {
    return this.#timeMs;
  }

  track(event: LoggedEvent): void {
    const { id, type, member, occurredAt } = event;
    const wasKilled = this.#lease !== null && runOf(this.#lease.id) !== runOf(id);
    const isGoodbye = type === 'member-stopped' || type === 'member-left';
    if (type === 'fenced' || wasKilled) {
      this.#timeMs = Date.parse(occurredAt);
      this.#lease = null;
    }
    if (isGoodbye && member === this.#lease?.member) this.#lease = null;
    if (type === 'quorate') this.#lease = event;
  }
}
