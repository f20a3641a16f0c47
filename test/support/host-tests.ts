// Tests with several simulated hosts. They are skipped with a message if such hosts cannot be created here. Everything is closed at the end
// of the test.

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
  const hosts = await Hosts.open(count);
  onTestFinished(() => hosts.close());
  return hosts;
}
