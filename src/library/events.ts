// Implements `cluster.events()`.
//
// The stream survives an agent restart: we remember the id of the last event, reconnect, and ask
// for everything after it.

import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterEventJson, EventJson, EventTypeJson as EventType } from '../api-types.ts';
import { anySignal, type Signals } from '../client/any-signal.ts';
import { type Client, isTemporary } from '../client/http-client.ts';

const RECONNECT_DELAY_MS = 100;

export interface EventsFilter<Type extends EventType = EventType> {
  /**
   * Start after the event with this id, such as the `eventId` from `members()`. Pass 0 to begin
   * with the oldest event since the agent last started. By default, only new events are delivered.
   */
  readonly since?: number | undefined;
  /**
   * Deliver only events of these types. `lost`, which reports missed events, is always delivered.
   */
  readonly types?: readonly Type[] | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** A cluster event. Its fields depend on `type`; `quorate help reference` describes them. */
export type ClusterEvent<Type extends EventType = EventType> = ClusterEventJson & {
  readonly type: Type;
};

/** The calls that we need from the agent's client. `quorate/testing` provides them from memory. */
type EventsClient = Pick<Client, 'members' | 'events'>;

/**
 * Streams events until the filter's `signal` or `closing` aborts. `cluster.close()` aborts
 * `closing`.
 */
export function followEvents<Type extends EventType>(
  client: EventsClient,
  { since, types, signal }: EventsFilter<Type>,
  closing: AbortSignal,
): AsyncGenerator<ClusterEvent<Type | 'lost'>, void, undefined> {
  // Ask for the current event id now, outside the generator. A generator does nothing until it is
  // first read, so the caller would miss the events before its loop begins. If no agent is running,
  // this request fails, and the first read throws.
  const requestAbort = anySignal(closing, signal);
  const startAfterId = client
    .members({}, requestAbort.signal)
    .then(({ eventId }) => since ?? eventId);
  startAfterId.then(requestAbort.unlink, requestAbort.unlink);
  return streamEvents(client, startAfterId, new Set<EventType>(types), [
    closing,
    signal,
  ]) as AsyncGenerator<ClusterEvent<Type | 'lost'>, void, undefined>;
}

/**
 * Yields the events after `startAfterId`, and reconnects whenever the agent's stream ends or fails
 * temporarily. An empty `types` means all types.
 */
async function* streamEvents(
  client: EventsClient,
  startAfterId: Promise<number>,
  types: ReadonlySet<EventType>,
  signals: Signals,
): AsyncGenerator<EventJson, void, undefined> {
  const { signal, unlink } = anySignal(...signals);
  try {
    let since = await startAfterId.catch((error) => {
      if (!signal.aborted) throw error;
      return 0;
    });
    while (!signal.aborted) {
      try {
        // We filter here rather than in the agent, so that `since` also advances past the events
        // that the caller doesn't want.
        for await (const event of client.events({ since, signal })) {
          since = event.id;
          if (types.size === 0 || types.has(event.type) || event.type === 'lost') yield event;
        }
      } catch (error) {
        if (!isTemporary(error)) throw error;
      }
      await sleep(RECONNECT_DELAY_MS, null, { signal }).catch(() => {});
    }
  } finally {
    unlink();
  }
}
