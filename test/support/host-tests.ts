// Sets up tests that need several hosts. They're skipped with a message if this machine can't
// create such hosts. Everything is cleaned up when the test ends.

import { describe, onTestFinished } from 'vitest';
import { Hosts } from './hosts.ts';
import { netlabObstacle } from './netlab/index.ts';

const obstacle = netlabObstacle();

export function describeHosts(title: string, tests: () => void): void {
  if (obstacle !== null) process.stderr.write(`skipped: ${title}: ${obstacle}\n`);
  describe.skipIf(obstacle !== null)(title, tests);
}

/** Starts `count` hosts with an agent on each, and waits until all are quorate. */
export async function newHosts(count: number): Promise<Hosts> {
  const hosts = await Hosts.open(count, { hasStateInMemory: true });
  onTestFinished(() => hosts.close());
  return hosts;
}
