// Gives one test a cluster of hosts in network namespaces (see hosts.ts). The test must have the
// tag `hosts`, so that it's skipped on machines that can't create namespaces.

import { onTestFinished } from 'vitest';
import { Hosts } from './hosts.ts';

/**
 * Starts `count` hosts with an agent on each, and waits until all are quorate. They are removed
 * when the test ends.
 */
export async function newHosts(count: number): Promise<Hosts> {
  const hosts = await Hosts.open(count, { hasStateInMemory: true });
  onTestFinished(() => hosts.close());
  return hosts;
}
