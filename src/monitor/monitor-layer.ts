// Watches the whole cluster from this agent: gossips problems, turns them into events, runs the
// hooks, and collects metrics.

import type { Components } from '../agent/components.ts';
import type { Startup } from '../agent/startup-types.ts';
import type { Notifier } from '../base/notifier.ts';
import type { Hooks } from './hooks/hooks.ts';
import { collectMetrics } from './metrics/agent-metrics.ts';
import type { MonitorHandle } from './monitor-handle.ts';
import { createMonitorParts, type JobAndServiceParts } from './parts.ts';
import { sharePause } from './problems/pauses.ts';
import { createProblems, droppedPackets } from './problems/problem-sources.ts';

/**
 * How often we log dropped packets, and check whether it's time to compare our clock with our
 * peers' (jobs/clock-comparison.ts). The interval doubles from `first` up to `max`.
 */
const POLL_INTERVAL_MS = { first: 2000, max: 8000 };

export interface MonitorLayer
  extends Pick<MonitorHandle, 'connectionTests' | 'problems' | 'metrics'> {
  readonly hooks: Hooks;
}

/**
 * Builds the monitor and subscribes it to the agent's events. Polling begins once `started` fires.
 */
export function createMonitorLayer(
  startup: Startup,
  components: Components,
  jobAndServiceParts: JobAndServiceParts,
  started: Notifier,
): MonitorLayer {
  const { core } = components;
  const parts = createMonitorParts(startup, components, jobAndServiceParts);
  const { problems, connections } = createProblems(startup, components, parts);
  core.pauses.subscribe(() => sharePause(core.context));
  core.recorder.subscribe((event) => {
    // We gossip a pause of this process as soon as it ends, but the lease may run out a little
    // later. So we check again now, to report that the pause has fenced us.
    if (event.type === 'fenced') sharePause(core.context);
    problems.handleEvent(event);
    parts.hooks.handleEvent(event);
  });

  let loggedCounts: ReadonlyMap<string, number> = new Map();
  const logDroppedPackets = (): void => {
    const dropCounts = droppedPackets(startup, components, parts);
    const increases = [...dropCounts]
      .map(([reason, count]) => [reason, count - (loggedCounts.get(reason) ?? 0)] as const)
      .filter(([, count]) => count > 0);
    if (increases.length > 0) {
      core.context.logger.debug(Object.fromEntries(increases), 'packets-dropped');
    }
    loggedCounts = dropCounts;
  };
  const pollAfter = (ms: number): void => {
    core.polling.after(ms, () => {
      parts.clocks.poll();
      logDroppedPackets();
      pollAfter(Math.min(POLL_INTERVAL_MS.max, 2 * ms));
    });
  };
  started.subscribe(() => {
    problems.start();
    connections.start();
    pollAfter(POLL_INTERVAL_MS.first);
  });

  return {
    connectionTests: parts.connectionTests,
    problems: () => problems.list(),
    metrics: () => collectMetrics(startup, components, parts),
    hooks: parts.hooks,
  };
}
