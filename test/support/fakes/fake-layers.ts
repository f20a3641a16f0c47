// Builds the optional layers of a fake agent (fake-agent.ts): jobs, services and monitoring. Each
// layer adds fields to the agent's *handle*, the object through which the API reaches the agent.

import { Histogram } from '../../../src/base/histogram.ts';
import type { PeriodicJobsDependencies } from '../../../src/jobs/periodic-jobs.ts';
import { PeriodicJobs } from '../../../src/jobs/periodic-jobs.ts';
import { Stats } from '../../../src/membership/index.ts';
import type { MonitorHandle } from '../../../src/monitor/monitor-handle.ts';
import { Outages } from '../../../src/services/agent/outages.ts';
import { OwnServices } from '../../../src/services/agent/own-services.ts';
import { createApiCallbacks } from '../../../src/services/agent/services-layer.ts';

/**
 * Returns the layers' fields of the handle. `jobs` and `services` are the real classes. Other
 * hosts' service reports, connection tests and metrics are stubs. Only `services` and `reports` are
 * read from `overrides`.
 */
export function fakeLayers(
  context: Omit<PeriodicJobsDependencies, 'compareClock' | 'isReleasingJob'>,
  overrides: Partial<MonitorHandle> = {},
) {
  const jobs = new PeriodicJobs({
    ...context,
    compareClock: () => null,
    isReleasingJob: () => false,
  });
  const {
    services = new OwnServices(context),
    reports = { servicesOf: () => null, outages: new Outages(), hasService: () => false },
  } = overrides;
  return {
    jobs,
    lastPeriods: () => jobs.lastPeriods(),
    expectedRuns: () => new Map(),
    services,
    reports,
    ...createApiCallbacks({ services, reports }),
    connectionTests: {
      testConnection: async () => ({
        address: null,
        there: { tcpMs: null, problem: 'no such host', small: null, large: null },
        back: null,
      }),
      testDisk: async () => ({ dir: '/var/lib/quorate', writeMs: 3, problem: null }),
    },
    metrics: () => ({
      events: new Map(),
      lastFenceMs: 0,
      membership: { stats: new Stats(), health: 1 },
      traffic: { packets: { sent: 0, received: 0 }, bytes: { sent: 0, received: 0 } },
      transportErrors: new Map([['udp-send-failed', 17]]),
      unreadable: new Map(),
      ignored: context.view().dropCounts,
      unsent: new Map(),
      droppedLogLineCount: 0,
      eventLoopDelaySeconds: new Histogram([0.5]),
    }),
  };
}
