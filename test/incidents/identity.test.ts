// Hosts and clusters that could be mistaken for each other.
//
// @module-tag hosts

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import { establishCluster } from '../support/agents/establish.ts';
import {
  expectUndisturbed,
  type Host,
  newSite,
  startCluster,
  untilHealthy,
} from '../support/site/index.ts';
import { until } from '../support/until.ts';
import { incident } from './incident.ts';

incident(
  {
    situation: "A dead host's address goes to a cluster with another key",
    sources: ['grafana/mimir#6187', 'grafana/tempo#2766'],
    survives: 'The clusters stay apart.',
  },
  async () => {
    const site = await newSite(8);
    const [older, newer] = await startTwoClusters(site.hosts, { 'key-file': site.newKeyFile() });
    await expectHarmlessReuse(older, newer);
  },
);

incident(
  {
    situation: "A dead host's address goes to an older cluster with the same key and another name",
    sources: ['prometheus/alertmanager#2250', 'grafana/mimir#6187'],
    survives: 'The clusters stay apart.',
  },
  async () => {
    const { hosts } = await newSite(8);
    const [older, newer] = await startTwoClusters(hosts, { cluster: 'prod' });
    await expectHarmlessReuse(newer, older);
  },
);

incident(
  {
    situation: "A dead host's address goes to a newer cluster with the same key and another name",
    sources: ['prometheus/alertmanager#2250'],
    survives: 'The clusters stay apart.',
  },
  async () => {
    const { hosts } = await newSite(8);
    const [older, newer] = await startTwoClusters(hosts, { cluster: 'prod' });
    await expectHarmlessReuse(older, newer);
  },
);

incident(
  {
    situation: "A dead host's address goes to a cluster with the same key and the same name",
    sources: ['prometheus/alertmanager#2250'],
    fails:
      'The newer cluster [stops, or joins the older one if it is young](voters.md#two-clusters-have-met), so give each its own key.',
  },
  async () => {
    const { hosts, h1 } = await newSite(8);
    const [older, newer] = await startTwoClusters(hosts, {});
    const { clusterId } = await h1.agent.status();
    await reuseAddress(older, newer);

    const survivors = [...older.voters, ...newer.voters, newer.member];
    await untilHealthy(survivors);
    for (const { agent } of survivors) expect(await agent.status()).toMatchObject({ clusterId });
  },
);

incident(
  {
    situation: 'A host is cloned with its state directory',
    sources: ['hashicorp/consul#3070'],
    fails: 'The others carry on, and the clone exits with',
    message: 'is its state directory copied to two hosts?',
  },
  async ({ untilSaid }) => {
    const { seeds, h3, h4 } = await newSite(4);
    await startCluster(seeds);

    await expectUndisturbed(seeds, async () => {
      await h4.run(`cp -a '${h3.stateDir}' '${h4.stateDir}'`);
      h4.launch();
      await untilSaid(() => h4.outputAtExit());
    });
    await untilHealthy(seeds);
  },
);

incident(
  {
    situation: 'Two hosts have the same name',
    sources: ['hashicorp/consul#733'],
    fails: 'The first carries on, and the second exits with',
    message: 'the name h3 is taken: the agent at 10.77.0.3:7946 uses it',
  },
  async ({ untilSaid }) => {
    const { seeds, h4 } = await newSite(4);
    await startCluster(seeds);

    await expectUndisturbed(seeds, async () => {
      h4.name = 'h3';
      h4.launch();
      await untilSaid(() => h4.outputAtExit());
    });
    await untilHealthy(seeds);
  },
);

incident(
  {
    situation: 'A voter restarts under another name',
    sources: ['hashicorp/consul#6381'],
    survives: 'It still votes, and its old name is gone.',
  },
  async () => {
    const { hosts, h1, h3 } = await newSite(3);
    await startCluster(hosts);

    await h3.agent.stop();
    h3.name = 'db3';
    await h3.start();
    await untilHealthy(hosts);
    expect(await h1.agent.members()).toHaveLength(3);
  },
);

incident(
  {
    situation: 'A voter is reinstalled, and returns with its old name at a new address',
    sources: ['hashicorp/consul#4741', 'hashicorp/memberlist#157'],
    survives: 'It votes again.',
  },
  async () => {
    const { hosts, h3 } = await newSite(3);
    await startCluster(hosts);

    await h3.agent.kill();
    h3.wipe();
    await h3.moveTo('10.77.0.33');
    await h3.start();
    await untilHealthy(hosts);
  },
);

incident(
  {
    situation:
      "A dead host's address goes to a cluster that had the same key until a recent rotation",
    sources: ['prometheus/alertmanager#2250'],
    fails:
      'The old key still works for a day, so the newer cluster stops, but keeps its state. `status` says',
    message: 'this cluster has stopped its work, because it met an older one',
  },
  async ({ untilSaid }) => {
    const { hosts, h5 } = await newSite(8);
    const [older, newer] = await startTwoClusters(hosts, {});
    for (const { voters, member } of [older, newer]) {
      await member.agent.stop();
      establishCluster(`${member.agent.stateDir}/state.json`);
      await member.start();
      await untilHealthy([...voters, member]);
    }
    await h5.quorate('key', 'rotate');
    const { clusterId } = await h5.agent.status();

    await reuseAddress(older, newer);
    for (const host of newer.voters) await untilSaid(() => host.problems());
    await untilHealthy(older.voters);
    for (const { agent } of [...newer.voters, newer.member]) {
      expect(await agent.status()).toMatchObject({ clusterId });
    }
  },
);

interface Cluster {
  readonly voters: Host[];
  readonly member: Host;
}

/** Starts a cluster on four hosts, and then a newer one with these settings on four more. */
async function startTwoClusters(hosts: Host[], newerSettings: Record<string, string>) {
  const start = async (voters: Host[], member: Host, settings = {}): Promise<Cluster> => {
    const join = voters.map(({ ip }) => ip).join(',');
    await startCluster(voters, { ...settings, join });
    await member.start({ ...settings, join, role: 'member' });
    await untilHealthy([...voters, member]);
    return { voters, member };
  };
  return [
    await start(hosts.slice(0, 3), hosts[3]!),
    await start(hosts.slice(4, 7), hosts[7]!, newerSettings),
  ] as const;
}

/** The member of one cluster dies, and the member of the other restarts with its address. */
async function reuseAddress(from: Cluster, to: Cluster): Promise<void> {
  await from.member.agent.kill();
  await from.member.loseAddress();
  await until(() => from.voters.every((host) => host.countLogged('member-failed') > 0));
  await to.member.agent.stop();
  await to.member.moveTo(from.member.ip);
  await to.member.start();
}

async function expectHarmlessReuse(from: Cluster, to: Cluster): Promise<void> {
  const startCount = to.member.countLogged('starting');
  await expectUndisturbed([...from.voters, ...to.voters], async () => {
    await reuseAddress(from, to);
    // All this time, the voters keep trying the dead member's address.
    await sleep(40_000);
  });
  // An agent that gives up its cluster starts over.
  expect(to.member.countLogged('starting')).toBe(startCount + 1);
  await untilHealthy(from.voters);
  await untilHealthy([...to.voters, to.member]);
}
