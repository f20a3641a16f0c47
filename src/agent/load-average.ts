// Samples this host's load for the heartbeats, which carry it to every other member.

import { cpus, loadavg } from 'node:os';
import type { AgentContext } from './context.ts';

/** Linux recomputes the load average every five seconds, so sampling faster would add nothing. */
const SAMPLE_EVERY_MS = 5000;

/**
 * Tells the node the one-minute load average per core, in percent, now and every five seconds. The
 * sampling ends when the `after` timer stops firing, as it does when the agent ends.
 */
export function startSamplingLoad({
  command,
  after,
}: Pick<AgentContext, 'command' | 'after'>): void {
  // The load average covers the whole machine, even inside a container. Dividing it by the cores
  // that this process may use would make a pinned agent on a quiet host look overloaded.
  const coreCount = Math.max(1, cpus().length);
  const sample = (): void => {
    const [lastMinute = 0] = loadavg();
    command({ kind: 'set-load', load: (100 * lastMinute) / coreCount }, () => {});
    after(SAMPLE_EVERY_MS, sample);
  };
  sample();
}
