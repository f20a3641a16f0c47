// Decides which unstable hosts a load balancer leaves out. A host is *unstable* if it reports that
// it loses far more packets than its peers, or that its link keeps going down.
//
// A web server with a bad cable should get no requests. But suppose that A, B and C all lose
// packets because they are overloaded. If we left out A and then B, C would get all of the traffic.
// So we only leave out unstable servers if at least half of all servers remain. Envoy calls this
// the panic threshold.
//
// A balancer that is unstable itself leaves nobody out. It may sit behind the same bad uplink as
// the unstable servers, and so reach them better than the stable ones.

import type { MemberJson } from '../../api-types.ts';

type Server = Pick<MemberJson, 'state' | 'isReachable' | 'isUnstable'>;

/**
 * Returns the servers to leave out: either all unstable ones, or none. `servers` must include the
 * servers that are down, since the stable ones have to carry their traffic too.
 */
export function unstableToLeaveOut<S extends Server>(
  servers: readonly S[],
  balancer: { readonly isUnstable: boolean },
): S[] {
  // A host that has stopped or left went away on purpose, so it doesn't count toward the total.
  const expected = servers.filter(({ state }) => state !== 'stopped' && state !== 'left');
  const stable = servers.filter(({ isReachable, isUnstable }) => isReachable && !isUnstable);
  if (balancer.isUnstable || 2 * stable.length < expected.length) return [];
  return servers.filter(({ isUnstable }) => isUnstable);
}
