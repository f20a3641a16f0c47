// Trouble from the host's clock, its environment, and other programs.
//
// @module-tag hosts

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import {
  expectUndisturbed,
  newSite,
  startAll,
  startCluster,
  untilHealthy,
} from '../support/site/index.ts';
import { temporaryDir } from '../support/temporary.ts';
import { until } from '../support/until.ts';
import { incident } from './incident.ts';

const CHILDREN = join(import.meta.dirname, '..', 'support', 'children');
const YEAR_HOURS = 365 * 24;

incident(
  {
    situation: 'A host boots with its clock 20 years ahead, and then 55 years behind',
    sources: ['scylladb/scylladb#5164'],
    survives: true,
  },
  async () => {
    const { hosts, h3 } = await newSite(3);
    await startCluster(hosts);

    const clockFile = join(temporaryDir(), 'hours');
    h3.via = ['env', `NODE_OPTIONS=--require="${CHILDREN}/clock.cjs"`, `CLOCK_FILE=${clockFile}`];
    for (const years of [20, -55]) {
      await h3.agent.stop();
      writeFileSync(clockFile, String(years * YEAR_HOURS));
      await h3.start();
      await untilHealthy(hosts);
      const { answeredAt } = await h3.agent.status();
      expect((Date.parse(answeredAt) - Date.now()) / 3_600_000 / YEAR_HOURS).toBeCloseTo(years);
    }

    // NTP corrects it.
    await expectUndisturbed(hosts, async () => {
      writeFileSync(clockFile, '0');
      await sleep(15_000);
    });
  },
);

incident(
  {
    situation: 'A security scanner sends junk to every port',
    sources: ['hashicorp/consul#598', 'hashicorp/consul#7368', 'hashicorp/consul#907'],
    survives: "It doesn't flood the log.",
  },
  async () => {
    const { hosts, router, h1 } = await newSite(3);
    await startCluster(hosts, { http: '0.0.0.0:7947', 'agent-check': '0.0.0.0:7948' });

    const logLength = h1.agent.stdout.length;
    const scan = `'${process.execPath}' '${CHILDREN}/scan.mjs' ${h1.ip} 7946 7947 7948`;
    await expectUndisturbed(hosts, () => router.run(scan));
    expect(h1.agent.stdout.slice(logLength).split('\n').length).toBeLessThan(20);
  },
);

incident(
  {
    situation: 'Another program uses port 7946',
    sources: ['metallb/metallb#581'],
    fails: 'The agent exits with',
    message: 'another program uses this port',
  },
  async ({ untilSaid }) => {
    const { h1 } = await newSite(1);
    const listen = 'require("node:dgram").createSocket("udp4").bind(7946)';
    await h1.run(`'${process.execPath}' --eval '${listen}' >/dev/null 2>&1 &`);
    await until(async () => (await h1.run('ss -lun')).includes(':7946'));

    h1.launch();
    await untilSaid(() => h1.outputAtExit());
  },
);

incident(
  {
    situation: "The program that reads an agent's log dies",
    sources: ['hashicorp/consul#1688', 'etcd-io/etcd#944'],
    survives: true,
  },
  async () => {
    const { hosts, h1, h3 } = await newSite(3);
    await startCluster(hosts);

    h3.agent.closeOutput();
    // This gives h3 something to log.
    await h1.agent.stop();
    await h1.start();
    await untilHealthy(hosts);
  },
);

incident(
  {
    situation: 'Kubernetes sets variables such as `QUORATE_PORT` for a Service named quorate',
    sources: ['kubernetes/kubernetes#68754'],
    survives: true,
  },
  async () => {
    const { hosts } = await newSite(3);
    const variables = [
      'QUORATE_PORT=tcp://10.96.0.9:7946',
      'QUORATE_SERVICE_HOST=10.96.0.9',
      'QUORATE_HTTP_PORT=tcp://10.96.0.8:80',
    ];
    for (const host of hosts) host.via = ['env', ...variables];
    await startAll(hosts);
    await untilHealthy(hosts);
  },
);
