// Merges the reports of all hosts about their services with the locks: what runs where, and what is failing.

import { hasFailedWithin, hasKeptFailing, isLooping, STEADY_MS } from '../agent/index.ts';
import type { ClusterServiceJson, LockJson, ServiceJson } from '../contract.ts';
import { NAME_PATTERN } from '../core/index.ts';
import { serviceIn } from './validate.ts';

export interface HostReport {
  readonly host: string;
  /** Why the host did not answer. Null if it did. */
  readonly problem: string | null;
  /** An operator drained this host, so it gets no services. */
  readonly isDrained: boolean;
  readonly services: readonly ServiceJson[];
}

/** A service that has failed on so many hosts has to prove that it works on the next one. */
const FAILED_HOSTS = 2;
export const PROVEN_MS = 10_000;

/** The valid services in the answer of a host. */
export function servicesOf(told: unknown, isSelf: boolean): ServiceJson[] {
  const services = Array.isArray(told) ? told.flatMap((one) => serviceIn(one) ?? []) : [];
  // Only this host knows the names of its invalid files. Names of others stand in commands that operators copy.
  return services.filter(({ name }) => isSelf || NAME_PATTERN.test(name));
}

/** Sorted by name. */
export function mergeServices(reports: readonly HostReport[], locks: readonly LockJson[]): ClusterServiceJson[] {
  const names = [...new Set(reports.flatMap(({ services }) => services.map(({ name }) => name)))].sort();
  return names.map((name) =>
    merge(
      name,
      reports,
      locks.find((lock) => lock.name === name),
    ),
  );
}

type OnHost = readonly [host: string, service: ServiceJson];

function merge(name: string, reports: readonly HostReport[], lock: LockJson | undefined): ClusterServiceJson {
  const all = reports.flatMap(({ host, services }) => services.filter((one) => one.name === name).map((one): OnHost => [host, one]));
  const drained = reports.filter(({ isDrained }) => isDrained).map(({ host }) => host);
  const named = lock?.data?.hosts ?? null;
  const hasData = (host: string): boolean => named?.includes(host) !== false;
  const ready = all.filter(([host, { state }]) => state === 'waiting' && !drained.includes(host) && hasData(host));
  const service = {
    name,
    addresses: [...new Set(all.flatMap(([, { addresses }]) => addresses))],
    canRunOn: ready.flatMap(([host, one]) => (hasKeptFailing(one) ? [] : [host])),
    isRemoved: lock?.stopped?.isRemoved === true,
    hosts: Object.fromEntries(all),
  };
  // A supervisor that was just killed is still shown as running its services, until another host gets their locks.
  const active = all.flatMap(([host, one]) => {
    const { state, forMs } = one;
    return state === 'running' || state === 'starting' || state === 'stopping' ? [{ host, state, forMs, isLooping: isLooping(one) }] : [];
  });
  const current = active.find(({ host }) => lock?.holders.some(({ member }) => member === host)) ?? active[0];
  if (current !== undefined) {
    const { isLooping, ...shown } = current;
    if (isLooping) return { ...service, state: 'failing', host: shown.host, forMs: null, reason: whyFailing(all) };
    // It may fail once on each host, and move to the next one. This host may be the first where it works, so `failing` would be wrong.
    const failed = all.filter(([, { lastFailure }]) => hasFailedWithin(lastFailure, shown.forMs + STEADY_MS));
    const isUnproven = shown.state === 'running' && shown.forMs < PROVEN_MS && failed.length >= FAILED_HOSTS;
    return { ...service, ...shown, ...(isUnproven ? { state: 'starting', reason: whyFailing(all) } : { reason: '' }) };
  }
  const idle = { ...service, host: null, forMs: null };
  if (lock?.stopped) {
    const { by, since, isRemoved } = lock.stopped;
    const reason = `${isRemoved ? 'removed' : 'stopped'} by ${by}`;
    return { ...idle, state: 'stopped', forMs: Math.max(0, Date.now() - Date.parse(since)), reason };
  }
  const holder = lock?.holders[0]?.member;
  if (holder !== undefined && reports.some(({ host, problem }) => host === holder && problem !== null))
    return { ...idle, state: 'unknown', host: holder, reason: 'it holds the lock, and does not answer' };
  // Its supervisor reports this in a moment.
  if (holder !== undefined && ready.some(([host]) => host === holder))
    return { ...idle, state: 'starting', host: holder, canRunOn: service.canRunOn.filter((host) => host !== holder), reason: '' };
  // The others have old copies.
  if (named !== null && !all.some(([host, { state }]) => hasData(host) && state !== 'invalid' && !drained.includes(host))) {
    const [has, does] = named.length === 1 ? ['has', 'it does'] : ['have', 'they do'];
    const drainedOne = named.find((host) => drained.includes(host));
    const silent = all.some(([host]) => hasData(host)) ? '' : `, and ${does} not answer`;
    const why = drainedOne === undefined ? silent : `. To let it run there: quorate undrain ${drainedOne}`;
    return { ...idle, state: 'failing', reason: `only ${named.join(' and ')} ${has} its latest data${why}` };
  }
  const isFailing = ready.length === 0 || all.some(([, { state }]) => state === 'pausing');
  if (isFailing) return { ...idle, state: 'failing', reason: whyFailing(all) };
  return { ...idle, state: 'waiting', reason: ready.find(([, { reason }]) => reason !== '')?.[1].reason ?? '' };
}

function whyFailing(all: readonly OnHost[]): string {
  const failed = all.flatMap(([host, { failures, lastFailure }]) => (lastFailure === null ? [] : [{ host, failures, ...lastFailure }]));
  const last = failed.reduce<(typeof failed)[number] | null>((late, one) => (late === null || one.time > late.time ? one : late), null);
  if (last === null) return all.find(([, { reason }]) => reason !== '')?.[1].reason ?? 'no host can run it';
  const count = failed.reduce((sum, { failures }) => sum + failures, 0);
  // quorate does not start the units that run on all hosts, so there is nothing to count.
  if (count === 0) return last.reason;
  return `failed ${count === 1 ? 'once' : `${count} times`} on ${failed.map(({ host }) => host).join(', ')}: ${last.reason}`;
}
