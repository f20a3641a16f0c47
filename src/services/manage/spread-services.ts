// Chooses a host for each service, for `quorate services spread`.

export interface PlannedService {
  readonly name: string;
  /** The names of the hosts that can run it. */
  readonly hosts: readonly string[];
  /** The preferred hosts, the best one first. */
  readonly prefer: readonly string[];
  /** The name of the host that runs it now. Null: none. */
  readonly runsOn: string | null;
}

/**
 * Returns the host for each service. A service with a preferred host that can run it gets the first of them. The others are distributed so
 * that all hosts run about the same number of services, with few moves. Services that no host can run are missing in the result.
 */
export function planServices(services: readonly PlannedService[]): ReadonlyMap<string, string> {
  const plan = new Map<string, string>();
  const loadOf = (host: string): number => [...plan.values()].filter((one) => one === host).length;
  const leastLoaded = (hosts: readonly string[]): string | undefined =>
    [...hosts]
      .sort()
      .reduce<string | undefined>(
        (best, host) => (best !== undefined && loadOf(best) <= loadOf(host) ? best : host),
        undefined,
      );
  // Services with a preferred host come first: they have no choice. So the plan for the others stays the same while services start.
  const isFree = (service: PlannedService): number => Number(preferredOf(service) === undefined);
  const sorted = [...services].sort((a, b) => isFree(a) - isFree(b) || (a.name < b.name ? -1 : 1));
  for (const { name, hosts, prefer, runsOn } of sorted) {
    const current = hosts.find((host) => host === runsOn);
    const host = preferredOf({ hosts, prefer }) ?? current ?? leastLoaded(hosts);
    if (host !== undefined) plan.set(name, host);
  }
  // Each of these moves makes the distribution more even, so this ends.
  const findMove = (): readonly [name: string, to: string] | undefined => {
    for (const service of sorted) {
      const [from, to] = [plan.get(service.name), leastLoaded(service.hosts)];
      if (from === undefined || to === undefined || preferredOf(service) !== undefined) continue;
      if (loadOf(from) - loadOf(to) >= 2) return [service.name, to];
    }
    return undefined;
  };
  for (let move = findMove(); move !== undefined; move = findMove()) plan.set(...move);
  return plan;
}

function preferredOf({
  hosts,
  prefer,
}: Pick<PlannedService, 'hosts' | 'prefer'>): string | undefined {
  return prefer.find((host) => hosts.includes(host));
}
