// The last report of the supervisor of this host about its services (PUT /v1/services). The supervisor repeats its report, so an old one
// means that it does not run. This file only shows services: the supervisor starts and stops them.

import type { KernelFenceJson, ServiceJson } from '../contract.ts';
import type { Clock } from './ports.ts';
import type { Problem } from './shared.ts';

/** The supervisor repeats its report every 10 s. */
const REPORT_LASTS_MS = 30_000;

/** A service that has run for so long works. */
export const STEADY_MS = 60_000;
/** Longer than the longest pause after a failure. */
export const FAILURE_COUNTS_MS = 6 * 60_000;
const CRASH_LOOP = { failures: 3, restartMs: 10_000 };

/**
 * A service that fails again and again runs for a moment each time, and its host restarts it soon. Failures on other hosts, and before an
 * earlier stop, say nothing about a service that runs now.
 */
export function isLooping({ state, forMs, failures, lastFailure }: ServiceJson, wallClockMs = Date.now()): boolean {
  const isShort = state !== 'stopping' && forMs < STEADY_MS;
  return isShort && failures >= CRASH_LOOP.failures && hasFailedWithin(lastFailure, forMs + CRASH_LOOP.restartMs, wallClockMs);
}

/** The service has just failed several times on this host. It tries again, but will probably fail. */
export function hasKeptFailing({ failures, lastFailure }: ServiceJson): boolean {
  return failures >= CRASH_LOOP.failures && hasFailedWithin(lastFailure, FAILURE_COUNTS_MS);
}

export function hasFailedWithin(failure: ServiceJson['lastFailure'], ms: number, wallClockMs = Date.now()): boolean {
  return failure !== null && wallClockMs - Date.parse(failure.time) < ms;
}

export class Services {
  readonly #clock: Pick<Clock, 'nowMs'>;
  #services: readonly ServiceJson[] = [];
  #reportedAtMs = 0;
  #kernelFence: KernelFenceJson | undefined;

  constructor({ clock }: { readonly clock: Pick<Clock, 'nowMs'> }) {
    this.#clock = clock;
  }

  /** Replaces the last report. A supervisor that ends reports an empty list. */
  report(services: readonly ServiceJson[], kernelFence?: KernelFenceJson): void {
    this.#services = services;
    this.#kernelFence = kernelFence;
    this.#reportedAtMs = this.#clock.nowMs();
  }

  /** Empty if the supervisor does not run. Durations are those of this moment. */
  list(): readonly ServiceJson[] {
    const ageMs = this.#ageMs;
    if (ageMs > REPORT_LASTS_MS) return [];
    return this.#services.map((service) => ({
      ...service,
      forMs: Math.round(service.forMs + ageMs),
      retryInMs: service.retryInMs === null ? null : Math.max(0, Math.round(service.retryInMs - ageMs)),
    }));
  }

  get kernelFence(): KernelFenceJson | undefined {
    return this.#kernelFence;
  }

  /** The supervisor has stopped without a last, empty report. */
  get isSilent(): boolean {
    return this.#services.length > 0 && this.#ageMs > REPORT_LASTS_MS;
  }

  problems(): readonly Problem[] {
    return this.isSilent ? [SILENT] : serviceProblems(this.#services);
  }

  get #ageMs(): number {
    return this.#clock.nowMs() - this.#reportedAtMs;
  }
}

/** The problems that one host reports. Failed services are in problems/cluster.ts, because another host may have taken them over. */
export function serviceProblems(services: readonly ServiceJson[]): readonly Problem[] {
  // Some reasons concern all services of a host, such as systemd not answering.
  const names = new Map<string, string[]>();
  for (const { name, state, reason, warning } of services) {
    const text = state === 'invalid' ? `cannot run here: ${reason}` : warning === '' ? '' : `runs, but ${warning}`;
    if (text !== '') names.set(text, [...(names.get(text) ?? []), name]);
  }
  return [...names].map(([text, [first = '', ...others]]) => ({
    code: 'service-invalid',
    subject: first,
    message: `the service ${first}${others.length === 0 ? '' : ` (also ${others.join(', ')})`} ${text}`,
    hint: 'correct this; it is checked again soon',
  }));
}

const SILENT: Problem = {
  code: 'services-unsupervised',
  message: 'the supervisor of the services on this host does not respond, so this host cannot run a service',
  hint: 'see why: journalctl -u quorate-services. If it hangs, systemd restarts it within two minutes',
};
