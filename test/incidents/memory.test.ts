// Agents and services under a memory limit.
//
// @module-tag hosts
// @module-tag limits

import { expect } from 'vitest';
import { describeMachines } from '../support/machines/index.ts';
import { expectUndisturbed, newSite, startCluster } from '../support/site/index.ts';
import { until } from '../support/until.ts';
import { incident } from './incident.ts';
import { newLimit } from './limits.ts';
import { WebCluster } from './web-cluster.ts';

incident(
  {
    situation: 'Agents are limited to 100 MiB, and a client keeps one of them busy',
    sources: ['hashicorp/consul-k8s#1696'],
    survives: true,
  },
  async () => {
    const { hosts, h1 } = await newSite(3);
    for (const host of hosts) host.via = newLimit('memory', '100M').via;
    await startCluster(hosts);

    await expectUndisturbed(hosts, async () => {
      for (let i = 0; i < 3000; i++) await h1.agent.status();
    });
  },
);

describeMachines("a service's memory", () => {
  const web = new WebCluster();

  incident(
    {
      situation: 'The OOM killer keeps killing a service on one host',
      sources: ['patroni/patroni#3027'],
      survives: 'The service moves, and `status web` says',
      message: 'it ended with … signal 9',
    },
    async ({ untilSaid }) => {
      const [holder, ...others] = await web.untilReady();
      const limit = newLimit('memory', '4K');
      const slice = `/proc/${holder.pid}/root/sys/fs/cgroup/quorate.slice/quorate-web.slice`;
      await until(async () => {
        limit.applyTo(`${slice}/nginx.service`);
        const host = await web.ask();
        return host !== undefined && others.includes(host);
      }, 'another host serves the client');
      await untilSaid(() => holder.run('quorate status web || true'));
      expect((await web.untilServed()).name).not.toBe(holder.name);
    },
  );
});
