// What an idle agent costs soon after its start, and once it has settled. V8 optimizes code that
// runs so rarely only slowly, so an agent's CPU use keeps falling for half an hour.
//
// Gossip-only agents are compared with serf, and voters with etcd. All clusters are idle at the
// same time, so that a busy machine affects them equally.

import { setTimeout as sleep } from 'node:timers/promises';
import { type Build, startGossipOnly, startQuorate } from './builds.ts';
import { Comparison, type Contender } from './comparison.ts';
import { startEtcd } from './etcd.ts';
import { SERVER_COUNT } from './lock-service.ts';
import { HOST_COUNT } from './member-list.ts';
import { isInstalled } from './peer-processes.ts';
import { startSerf } from './serf.ts';
import { cpuMs, memoryMb } from './usage.ts';

const MINUTE_MS = 60_000;
const MEASURED_MINUTES = [3, 30];

interface IdleCluster extends Contender {
  readonly role: 'gossip only' | 'voter';
  readonly pids: readonly number[];
  close(): Promise<void>;
}

export async function compareIdle(builds: readonly Build[]): Promise<void> {
  const clusters = await startClusters(builds);
  const startMs = performance.now();
  const table = new Comparison();

  for (const minute of MEASURED_MINUTES) {
    await sleep(startMs + (minute - 1) * MINUTE_MS - performance.now());
    const beforeMs = clusters.map(({ pids }) => cpuMs(pids));
    await sleep(MINUTE_MS);
    for (const [i, cluster] of clusters.entries()) {
      const { role, pids } = cluster;
      const usedMs = (cpuMs(pids) - beforeMs[i]!) / pids.length;
      table.add(`${role}, minute ${minute}: CPU, % of a core`, cluster, (100 * usedMs) / MINUTE_MS);
      table.add(`${role}, minute ${minute}: resident memory, MB`, cluster, memoryMb(pids, 'VmRSS'));
    }
  }

  for (const cluster of clusters) await cluster.close();
  table.print('an idle agent');
}

async function startClusters(builds: readonly Build[]): Promise<IdleCluster[]> {
  const clusters: IdleCluster[] = [];
  if (isInstalled('serf')) clusters.push({ ...(await startSerf()), role: 'gossip only' });
  if (isInstalled('etcd')) clusters.push({ ...(await startEtcd()), role: 'voter' });
  for (const build of builds) {
    const started = [
      ['gossip only', await startGossipOnly(build, HOST_COUNT)],
      ['voter', await startQuorate(build, SERVER_COUNT)],
    ] as const;
    for (const [role, { agents, close }] of started) {
      clusters.push({ ...build, role, pids: agents.map(({ pid }) => pid), close });
    }
  }
  return clusters;
}
