// Several hosts for one test, which needs the tag `hosts`. They are removed when the test ends.

import { onTestFinished } from 'vitest';
import { Hosts } from './hosts.ts';

/** Starts `count` hosts with an agent on each, and waits until all are quorate. */
export async function newHosts(count: number): Promise<Hosts> {
  const hosts = await Hosts.open(count, { hasStateInMemory: true });
  onTestFinished(() => hosts.close());
  return hosts;
}
