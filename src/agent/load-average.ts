// Samples this host's load for the heartbeats, which carry it to every other member.

import { cpus, loadavg } from 'node:os';
import type { AgentContext } from './context.ts';

/** Linux recomputes the load average every five seconds, so sampling faster would add nothing. */
const SAMPLE_EVERY_MS = 5000;

/**
 * Passes the one-minute load average to the protocol's state machine, as a percentage of the number
 * of cores. Repeats every five seconds until the agent ends.
 */
export function startSamplingLoad({
  command,
  after,
}: Pick<AgentContext, 'command' | 'after'>): void {
  // The load average covers all of the machine's cores, even inside a container, so we count them
  // all. If we counted only the cores that we may use, an agent pinned to one core could look
  // overloaded.
  const coreCount = Math.max(1, cpus().length);
  const sample = (): void => {
    const [lastMinute = 0] = loadavg();
    command({ kind: 'set-load', load: (100 * lastMinute) / coreCount }, () => {});
    after(SAMPLE_EVERY_MS, sample);
  };
  sample();
}
