// The code under test, wired up as in src/monitor/monitor-layer.ts.

import type { AgentContext, Problem } from '../../../src/agent/context.ts';
import type { LoggedEvent } from '../../../src/agent/events/event-log.ts';
import { Alerts } from '../../../src/monitor/hooks/alerts.ts';
import type { HookOptions } from '../../../src/monitor/hooks/hook-settings.ts';
import { Hooks } from '../../../src/monitor/hooks/hooks.ts';
import type { HookResults } from '../../../src/monitor/hooks/result-file.ts';
import { PeerReports } from '../../../src/monitor/problems/peer-reports.ts';
import { Problems } from '../../../src/monitor/problems/problems.ts';
import { asMonotonic } from '../../../src/quorum/index.ts';
import { clusterServices } from '../../../src/services/agent/cluster-services.ts';
import { ServiceReports } from '../../../src/services/agent/service-reports.ts';
import type { Agent } from './agent.ts';

const DISK_FULL: Problem = { code: 'disk-full', message: 'the disk is full', hint: 'make room' };
const NO_MAJORITY: Problem = { code: 'no-majority', message: 'no majority', hint: 'start voters' };

export function startMonitor(agent: Agent) {
  const { cluster, host, after, emit } = agent;
  const clock = {
    nowMs: () => asMonotonic(cluster.nowMs),
    wallClockMs: () => Date.now(),
    bootMs: () => cluster.nowMs,
  };
  const command: AgentContext['command'] = (given) => {
    if (given.kind === 'set-values') agent.setValues(given.changes);
  };
  const context = { view: () => agent.view, clock, command, after, emit };
  const settings = (): HookOptions[] => [
    { events: ['alert'], command: host.isHookBroken ? 'mial' : 'mail', timeoutMs: 30_000 },
  ];

  const services = { list: () => cluster.web.reportOf(host) };
  const reports = new ServiceReports({ ...context, services });
  const hooks = new Hooks(settings(), {
    ...context,
    logger: { info: () => {}, warn: () => {} },
    socketPath: () => '',
    start: agent.startCommand,
  });
  const file = {
    atStartup: { results: host.hookFile.results, ageMs: cluster.nowMs - host.hookFile.touchedAtMs },
    save(results: HookResults): void {
      host.hookFile = { results, touchedAtMs: cluster.nowMs };
    },
    touch: () => file.save(host.hookFile.results),
  };
  const problems = new Problems({
    ...context,
    lockHistory: { unheldMs: () => 0 },
    reports: new PeerReports(context),
    alerts: new Alerts({ ...context, hooks, file }),
    problems: () => [
      ...(host.lease === null ? [NO_MAJORITY] : []),
      ...(host.isDiskFull ? [DISK_FULL] : []),
      ...(host.fault && agent.uptimeMs >= host.fault.foundAfterMs ? [host.fault.problem] : []),
      ...hooks.problems(),
    ],
    services: () =>
      clusterServices({ view: agent.view, services, reports }, clock.nowMs(), clock.bootMs()),
  });
  problems.start();

  let reported = '';
  return {
    reload: (): void => hooks.replace(settings()),
    handleEvent(event: LoggedEvent): void {
      problems.handleEvent(event);
      hooks.handleEvent(event);
    },
    /** Like a supervisor, this only reports after a change. */
    reportServices(): void {
      const state = `${cluster.web.stateOn(host)} ${cluster.web.condition}`;
      if (state !== reported) reports.shareServices();
      reported = state;
    },
  };
}
