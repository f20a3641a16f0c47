// Chooses a host for each service, for `quorate services spread`.

export interface ServiceToPlace {
  readonly name: string;
  /** The names of the hosts that can run the service. */
  readonly hosts: readonly string[];
  /** The preferred hosts, best first. */
  readonly prefer: readonly string[];
  /** The host that runs the service now, if any. */
  readonly runsOn: string | null;
}

/**
 * Returns a map from each service's name to its host. A service goes to its first preferred host
 * that can run it. The rest are spread evenly, with few moves. Services that no host can run are
 * left out.
 */
export function planServices(services: readonly ServiceToPlace[]): ReadonlyMap<string, string> {
  const plan = new Map<string, string>();
  const loadOf = (host: string): number =>
    [...plan.values()].filter((planned) => planned === host).length;
  const leastLoaded = (hosts: readonly string[]): string | undefined =>
    hosts.toSorted().toSorted((a, b) => loadOf(a) - loadOf(b))[0];

  // Step 1: give each service its preferred host, or else its current one, or else the least loaded
  // one. Services with a preferred host go first, so that their load counts when we choose hosts
  // for the others.
  const rankOf = (service: ServiceToPlace): number =>
    preferredHostOf(service) === undefined ? 1 : 0;
  const sorted = services.toSorted((a, b) => rankOf(a) - rankOf(b) || (a.name < b.name ? -1 : 1));
  for (const { name, hosts, prefer, runsOn } of sorted) {
    const current = hosts.find((host) => host === runsOn);
    const host = preferredHostOf({ hosts, prefer }) ?? current ?? leastLoaded(hosts);
    if (host !== undefined) plan.set(name, host);
  }

  // Step 2: keep moving a service to a host that has at least two fewer services than its current
  // host. Services on a preferred host stay there. Every move makes the load more even, so the loop
  // ends.
  const findMove = (): readonly [name: string, to: string] | undefined => {
    for (const service of sorted) {
      const from = plan.get(service.name);
      const to = leastLoaded(service.hosts);
      if (from === undefined || to === undefined || preferredHostOf(service) !== undefined) {
        continue;
      }
      if (loadOf(from) - loadOf(to) >= 2) return [service.name, to];
    }
    return undefined;
  };
  for (let move = findMove(); move !== undefined; move = findMove()) plan.set(...move);
  return plan;
}

/** Returns the first of the service's preferred hosts that can run it, if there is one. */
function preferredHostOf({
  hosts,
  prefer,
}: Pick<ServiceToPlace, 'hosts' | 'prefer'>): string | undefined {
  return prefer.find((host) => hosts.includes(host));
}
