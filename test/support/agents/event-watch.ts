// Follows an agent's events, and timestamps them on the clock that all processes share
// (programs/shared-clock.ts).
//
// We have two times for each event: when the agent says that it occurred, and when the test
// received it. `earliestMs` is the earlier of the two, and `latestMs` the later. To show that event
// A came before event B, a test checks that even A's `latestMs` is before B's `earliestMs`.

import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import type { EventJson } from '../../../src/api-types.ts';
import { sharedNowMs, wallToSharedMs } from '../programs/shared-clock.ts';
import type { AgentProcess } from './fleet.ts';

const HOUR_MS = 3_600_000;

export interface ReportedEvent {
  /** The host that reported the event. */
  readonly host: string;
  readonly event: EventJson;
  readonly earliestMs: number;
  readonly latestMs: number;
}

/**
 * Appends the agent's past and future events to `events`, until the agent closes the stream.
 * Resolves once the stream is open.
 */
export async function watchEvents(
  { name, socketPath }: AgentProcess,
  events: { push(event: ReportedEvent): unknown },
): Promise<void> {
  const request = get({ socketPath, path: '/v1/events?since=0', agent: false });
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  if (response.statusCode !== 200) {
    throw new Error(`/v1/events was answered ${response.statusCode}`);
  }
  // An error only means that the agent was stopped or killed. We keep the events we have.
  for (const stream of [request, response]) stream.on('error', () => {});
  let partialLine = '';
  response.setEncoding('utf8').on('data', (chunk: string) => {
    const lines = (partialLine + chunk).split('\n');
    partialLine = lines.pop()!;
    for (const line of lines) if (line !== '') events.push(withTimestamps(name, JSON.parse(line)));
  });
}

function withTimestamps(host: string, event: EventJson): ReportedEvent {
  const receivedAtMs = sharedNowMs();
  const agentClockMs = wallToSharedMs(Date.parse(event.occurredAt));
  // A test may have shifted the agent's wall clock by whole hours (children/clock.cjs). The
  // difference between the two times, rounded to hours, is that shift, and we undo it.
  const reportedAtMs = agentClockMs + Math.round((receivedAtMs - agentClockMs) / HOUR_MS) * HOUR_MS;
  return {
    host,
    event,
    earliestMs: Math.min(receivedAtMs, reportedAtMs),
    latestMs: Math.max(receivedAtMs, reportedAtMs),
  };
}
