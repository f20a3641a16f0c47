// The `quorate status` screens in the manual must be what the command really prints, so we
// reproduce each of them with a simulated cluster.
//
// @module-tag slow

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { address } from '../../src/quorum/index.ts';
import { type SimulatedAgent, SimulatedCluster } from '../simulator/script/cluster.ts';
import { serviceJson } from '../support/data/services.ts';
import { serve } from '../support/fakes/api-server.ts';
import { run } from '../support/fakes/cli.ts';
import { fakeAgent } from '../support/fakes/fake-agent.ts';
import { parsePage } from '../support/markdown.ts';
import { root } from '../support/root.ts';

function clusterIn(
  network: string,
  count: number,
): { readonly cluster: SimulatedCluster; readonly all: SimulatedAgent[] } {
  const cluster = new SimulatedCluster();
  const all = cluster.addAgents(count, (ordinal) => ({
    name: `host-${ordinal}`,
    address: address(`${network}.${ordinal}:7946`),
  }));
  cluster.pass(20_000);
  return { cluster, all };
}

/** What `quorate status` prints on a terminal of this host, up to the length of the sample. */
async function shownOn(
  agent: SimulatedAgent,
  sample: string,
  services: readonly string[] = [],
): Promise<string> {
  const waiting = services.map((name) => serviceJson({ name, state: 'waiting' }));
  const handle = fakeAgent({
    handle: {
      view: agent.node,
      nowMs: () => agent.nowMs(),
      bootMs: () => agent.nowMs(),
      problems: () => agent.problems().map((problem) => ({ host: null, ...problem })),
      reports: {
        ...fakeAgent().reports,
        servicesOf: ({ state }) => (state === 'alive' ? waiting : null),
      },
    },
  });
  handle.services.report(services.map((name) => serviceJson({ name, forMs: 20_000 })));
  const { path } = await serve(handle);
  const { out } = await run('status', {
    isTerminal: true,
    env: { NO_COLOR: '1', QUORATE_SOCKET: path },
  });
  return out.slice(0, sample.length);
}

function sampleOf(page: string, beginning: string): string {
  const { blocks } = parsePage(readFileSync(join(root, page), 'utf8'));
  return blocks.find(({ language, text }) => language === 'text' && text.startsWith(beginning))!
    .text;
}

test('the manual shows a cluster after the failure of a host', async () => {
  const sample = sampleOf('src/manual/start.md', 'host-1 has failed');
  const { cluster, all } = clusterIn('10.0.0', 3);
  for (const agent of all) {
    agent.command({ kind: 'request-lock', number: 1, lock: 'web', slots: 1, priority: 0 });
    cluster.pass(1000);
  }
  all[0]!.crash();
  cluster.pass(20_000);
  all[1]!.command({ kind: 'yield', lock: 'leader', to: 'host-2' });
  cluster.pass(5_000);
  expect(await shownOn(all[1]!, sample, ['web'])).toBe(sample);
});

test('the manual shows a host that is cut off', async () => {
  const sample = sampleOf('src/manual/partitions.md', 'host-1 is fenced');
  const { cluster, all } = clusterIn('10.77.0', 5);
  all[0]!.command({ kind: 'yield', lock: 'leader', to: 'host-5' });
  cluster.pass(2_000);
  cluster.cut(all.slice(0, 2), all.slice(2));
  cluster.pass(20_000);
  expect(await shownOn(all[0]!, sample)).toBe(sample);
});
