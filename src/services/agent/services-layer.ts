// What the agent does for services: it holds the supervisor's report, gossips it, and keeps
// unprivileged programs away from the services' locks.

import type { HostContext } from '../../agent/context.ts';
import type { AgentHandle, LayersForApi } from '../../agent/handle.ts';
import type { LayersForLeases } from '../../agent/leases/registry.ts';
import type { Notifier } from '../../base/notifier.ts';
import { KnownServices } from './known-services.ts';
import { OwnServices } from './own-services.ts';
import { ServiceReports } from './service-reports.ts';

/** The supervisor may hang, and then nothing else would make us publish that. */
const SHARE_EVERY_MS = 8000;

export interface ServicesHandle extends AgentHandle {
  readonly services: OwnServices;
  /** What the other hosts have published about their services. */
  readonly reports: Pick<ServiceReports, 'servicesOf' | 'hasService' | 'outages'>;
}

type ServiceAnswers = Pick<LayersForApi, 'isReserved' | 'moreStatus'>;

export interface ServicesLayer extends ServiceAnswers, Pick<LayersForLeases, 'isService'> {
  readonly services: OwnServices;
  readonly reports: ServiceReports;
}

export function createServicesLayer(context: HostContext, started: Notifier): ServicesLayer {
  const services = new OwnServices(context);
  const reports = new ServiceReports({ ...context, services });
  const known = new KnownServices({ ...context, services });
  const share = (): void => {
    reports.shareServices();
    known.update();
  };
  services.onReport = share;
  // The entries cover the time between the agent's start and the supervisor's next report.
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
  return { services, reports, isService, ...serviceAnswers({ services, reports }) };
}

/** Returns the functions with which this layer answers the questions of the API. */
export function serviceAnswers({
  services,
  reports,
}: Pick<ServicesHandle, 'services' | 'reports'>): ServiceAnswers {
  return {
    isReserved: (lock) =>
      services.list().some(({ name }) => name === lock) || reports.hasService(lock),
    moreStatus: () => (services.kernelFence ? { kernelFence: services.kernelFence } : {}),
  };
}
