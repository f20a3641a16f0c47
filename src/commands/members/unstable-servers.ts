// Decides which unstable hosts a load balancer leaves out.
//
// A web server with a bad cable should get no requests. But suppose all three lose packets because
// they are overloaded. They turn unstable one after another, and the last would get all of the
// traffic. So we only leave them out while at least half of the servers remain, like Envoy with its
// panic threshold. And a balancer that is unstable itself leaves nobody out, because it may well
// sit behind the same bad uplink, and reach those hosts better than any others.

import type { MemberJson } from '../../api-types.ts';

type Server = Pick<MemberJson, 'state' | 'isReachable' | 'isUnstable'>;

/** `servers` includes those that are down, since the rest carry their traffic too. */
export function unstableToLeaveOut<S extends Server>(
  servers: readonly S[],
  balancer: { readonly isUnstable: boolean },
): S[] {
  const expected = servers.filter(({ state }) => state !== 'stopped' && state !== 'left');
  const stable = servers.filter(({ isReachable, isUnstable }) => isReachable && !isUnstable);
  if (balancer.isUnstable || 2 * stable.length < expected.length) return [];
  return servers.filter(({ isUnstable }) => isUnstable);
}
