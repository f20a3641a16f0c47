// Assembles the agent's side of services. A separate process, the *supervisor*, runs the services
// and reports on them. The agent stores that report (own-services.ts), gossips it
// (service-reports.ts), and records the services' names in the cluster state (known-services.ts).
// It also keeps unprivileged programs from taking a service's lock.

import type { HostContext } from '../../agent/context.ts';
import type { AgentHandle, LayersForApi } from '../../agent/handle.ts';
import type { LayersForLeases } from '../../agent/leases/registry.ts';
import type { Notifier } from '../../base/notifier.ts';
import { KnownServices } from './known-services.ts';
import { OwnServices } from './own-services.ts';
import { ServiceReports } from './service-reports.ts';

/**
 * How often we publish our services even without a new report. If the supervisor hangs, this is how
 * peers learn that its last report is stale.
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
  // A lock belongs to a service if this host has the service's file, or if the cluster state lists
  // the name. We need the second test because `services.files` is empty after this agent starts,
  // until the supervisor's first report.
  const isService = (lock: string): boolean =>
    services.files.includes(lock) ||
    context
      .view()
      .entries('service')
      .some(({ name }) => name === lock);
  const sharePeriodically = (): void => {
    share();
    context.after(SHARE_EVERY_MS, sharePeriodically);
  };
  started.subscribe(() => context.after(SHARE_EVERY_MS, sharePeriodically));
  return { services, reports, isService, ...createApiCallbacks({ services, reports }) };
}

/**
 * Returns this layer's callbacks for the API. `isReserved` tells whether a lock belongs to a
 * service, and `moreStatus` adds fields to the status.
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
