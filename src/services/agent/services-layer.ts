// Puts together the part of the services layer that runs inside the agent. It holds the
// supervisor's report (own-services.ts), gossips it (service-reports.ts), records the services'
// names in the cluster state (known-services.ts), and keeps unprivileged programs away from their
// locks.

import type { HostContext } from '../../agent/context.ts';
import type { AgentHandle, LayersForApi } from '../../agent/handle.ts';
import type { LayersForLeases } from '../../agent/leases/registry.ts';
import type { Notifier } from '../../base/notifier.ts';
import { KnownServices } from './known-services.ts';
import { OwnServices } from './own-services.ts';
import { ServiceReports } from './service-reports.ts';

/**
 * How often we publish our services without a new report. If the supervisor hangs, no report
 * arrives, and peers still have to learn that the last one is stale.
 */
const SHARE_EVERY_MS = 8000;

/** The agent's handle, with what the routes for services need. */
export interface ServicesHandle extends AgentHandle {
  readonly services: OwnServices;
  /** What the other hosts have published about their services. */
  readonly reports: Pick<ServiceReports, 'servicesOf' | 'hasService' | 'outages'>;
}

type ApiCallbacks = Pick<LayersForApi, 'isReserved' | 'moreStatus'>;

export interface ServicesLayer extends ApiCallbacks, Pick<LayersForLeases, 'isService'> {
  readonly services: OwnServices;
  readonly reports: ServiceReports;
}

export function createServicesLayer(context: HostContext, started: Notifier): ServicesLayer {
  const services = new OwnServices(context);
  const reports = new ServiceReports({ ...context, services });
  const knownServices = new KnownServices({ ...context, services });
  const share = (): void => {
    reports.shareServices();
    knownServices.update();
  };
  services.onReport = share;
  // A lock belongs to a service if this host has its file, or if the cluster state lists its name.
  // We need the latter because `services.files` is empty from the agent's start until the
  // supervisor's next report.
  const isService = (lock: string): boolean =>
    services.files.includes(lock) ||
    context
      .view()
      .entries('service')
      .some(({ name }) => name === lock);
  const poll = (): void => {
    share();
    context.after(SHARE_EVERY_MS, poll);
  };
  started.subscribe(() => context.after(SHARE_EVERY_MS, poll));
  return { services, reports, isService, ...createApiCallbacks({ services, reports }) };
}

/**
 * Returns the functions that the API calls to find out whether a lock belongs to a service, and to
 * add this layer's fields to the status.
 */
export function createApiCallbacks({
  services,
  reports,
}: Pick<ServicesHandle, 'services' | 'reports'>): ApiCallbacks {
  return {
    isReserved: (lock) =>
      services.list().some(({ name }) => name === lock) || reports.hasService(lock),
    moreStatus: () => (services.kernelFence ? { kernelFence: services.kernelFence } : {}),
  };
}
