// A restart makes an agent forget its problems, which must not pass for a repair.
//
// @module-tag slow

import { readdirSync, readFileSync } from 'node:fs';
import { afterEach, describe, expect, onTestFailed, test, vi } from 'vitest';
import type { ProblemCode } from '../../../src/agent/problems/problem-codes.ts';
import { asMonotonic } from '../../../src/quorum/index.ts';
import { Cluster, type Host, MINUTE } from './cluster.ts';

/**
 * How long a new agent takes to find its problem again. We assume the worst for every kind. With
 * real agents, another host showed a tag's failing check after 16 to 21 s, or after 62 s if its host
 * was gossip-only, or after 66 s if it ran every 30 s. Blocked connections took 33 to 76 s, and an
 * unstable network 19 to 28 s. Those times include the gossip, which we add on top of this one.
 */
const FOUND_AFTER_MS = 80_000;
/** An agent is restarted, and a host is rebooted. */
const DOWNTIMES_MS = [3000, 4 * MINUTE];

/** Every code that any layer declares. */
const CODES = readdirSync('src', { recursive: true, encoding: 'utf8' })
  .filter((path) => path.endsWith('.ts'))
  .map((path) =>
    /interface ProblemCodesByLayer \{[^}]+\}/.exec(readFileSync(`src/${path}`, 'utf8')),
  )
  .flatMap((declaration) => declaration?.[0].match(/(?<=')[a-z-]+(?=')/g) ?? []) as ProblemCode[];

afterEach(() => void vi.useRealTimers());

/**
 * Starts three voters, the non-voter n4 and the gossip-only n5. No election runs here, but n1 does
 * what a leader would: it runs the service, and is the first in line to send alerts.
 */
async function boot() {
  const cluster = new Cluster({ nonVoters: 1, gossipOnly: 1 });
  onTestFailed(() => void process.stderr.write(`${cluster.story.slice(-40).join('\n')}\n`));
  await cluster.boot();
  cluster.inbox.length = 0;
  const [n1, n2, n3, n4, n5] = cluster.hosts as [Host, Host, Host, Host, Host];
  return { cluster, inbox: cluster.inbox, n1, n2, n3, n4, n5 };
}

function fault(code: ProblemCode): Host['fault'] {
  return {
    problem: { code, message: 'it is broken', hint: 'fix it' },
    foundAfterMs: FOUND_AFTER_MS,
  };
}

async function restart(cluster: Cluster, hosts: readonly Host[], downMs = 3000): Promise<void> {
  for (const host of hosts) cluster.end(host, 'stopped');
  await cluster.wait(downMs);
  for (const host of hosts) cluster.start(host);
}

/** Keeps a value among those of a gossip-only host, as each of its agents would in time. */
function keepPublishing(cluster: Cluster, host: Host, key: string): void {
  cluster.onStep = () => {
    const isDue = cluster.nowMs - host.startedAtMs >= FOUND_AFTER_MS;
    if (!isDue || host.values.get(key) !== undefined) return;
    host.values = host.values.with({ [key]: '' }, asMonotonic(cluster.nowMs));
  };
}

test('the codes of all layers are found', () => {
  expect(CODES).toEqual(
    expect.arrayContaining(['disk-full', 'clock-wrong', 'service-file', 'tag-unavailable']),
  );
});

describe.each(['n3', 'n4'] as const)('while %s has a problem', (affected) => {
  test.each(CODES)('no restart ends or repeats %s', async (code) => {
    const { cluster, inbox, n1, n2, [affected]: host } = await boot();
    host.fault = fault(code);
    await cluster.wait(9 * MINUTE);
    expect(inbox.splice(0).at(-1)).toMatchObject({ problems: [{ code }] });

    for (const downMs of DOWNTIMES_MS) {
      for (const restarted of [n1, n2, host]) {
        await restart(cluster, [restarted], downMs);
        await cluster.wait(4 * MINUTE);
      }
    }
    expect(inbox).toEqual([]);

    host.fault = null;
    await cluster.wait(2 * MINUTE);
    expect(inbox).toMatchObject([{ isAllClear: true }]);
  });
});

describe.each([
  ['failing/web', 'tag-unavailable'],
  ['unstable', 'network-unstable'],
])('while a gossip-only host publishes %s', (key, code) => {
  async function bootWithProblem() {
    const scene = await boot();
    keepPublishing(scene.cluster, scene.n5, key);
    await scene.cluster.wait(2 * MINUTE);
    expect(scene.inbox.splice(0)).toMatchObject([{ problems: [{ code }] }]);
    return scene;
  }

  test.each(DOWNTIMES_MS)('it may be stopped for %i ms without a message', async (downMs) => {
    const { cluster, inbox, n5 } = await bootWithProblem();
    await restart(cluster, [n5], downMs);
    await cluster.wait(10 * MINUTE);
    expect(inbox).toEqual([]);
  });

  test('a restart of all hosts at once brings no all-clear', async () => {
    const { cluster, inbox } = await bootWithProblem();
    await restart(cluster, cluster.hosts);
    await cluster.wait(10 * MINUTE);
    expect(inbox).toMatchObject([{ problems: [{ code }] }]);
  });

  test('its return from a long outage brings no all-clear', async () => {
    const { cluster, inbox, n5 } = await bootWithProblem();
    cluster.end(n5, 'crashed');
    await cluster.wait(20 * MINUTE);
    cluster.start(n5);
    await cluster.wait(10 * MINUTE);
    expect(inbox.filter(({ isAllClear }) => isAllClear)).toEqual([]);
    expect(inbox.at(-1)).toMatchObject({ problems: [{ code }] });
  });
});

test('a message about a failover does not list the problem of the crashed host as over', async () => {
  const { cluster, inbox, n1 } = await boot();
  n1.fault = fault('disk-full');
  await cluster.wait(2 * MINUTE);
  cluster.end(n1, 'crashed');
  await cluster.wait(3 * MINUTE);
  cluster.start(n1);
  await cluster.wait(10 * MINUTE);
  expect(inbox.filter(({ isAllClear }) => isAllClear)).toEqual([]);
  expect(inbox.flatMap(({ earlier }) => earlier.map(({ code }) => code))).not.toContain(
    'disk-full',
  );
  expect(inbox.at(-1)).toMatchObject({ problems: [{ code: 'disk-full' }] });
});

test("a service's crash is reported in time while another repair is unconfirmed", async () => {
  const { cluster, inbox, n4 } = await boot();
  n4.fault = fault('disk-full');
  await cluster.wait(5 * MINUTE);
  inbox.length = 0;

  cluster.end(n4, 'stopped');
  await cluster.pass(70_000);
  cluster.web.crash();
  await cluster.pass(2 * MINUTE);
  expect(inbox).toMatchObject([{ isAllClear: false, text: expect.stringContaining('crashed') }]);

  cluster.start(n4);
  await cluster.wait(10 * MINUTE);
  expect(inbox.filter(({ isAllClear }) => isAllClear)).toEqual([]);
  expect(inbox.at(-1)).toMatchObject({ problems: [{ code: 'disk-full' }] });
});

test('a restart just before the first message about a problem does not pass for its end', async () => {
  const { cluster, inbox, n4 } = await boot();
  n4.fault = fault('disk-full');
  await cluster.pass(55_000);
  await restart(cluster, [n4]);
  await cluster.pass(5 * MINUTE);
  expect(inbox).toMatchObject([{ problems: [{ code: 'disk-full' }] }]);
});

// The crashes are first an incident and then a problem, and that change must not restart the wait.
test('a service that keeps crashing is reported within two minutes', async () => {
  const { cluster, inbox } = await boot();
  cluster.web.condition = 'crashing';
  await cluster.pass(MINUTE);
  cluster.web.condition = 'healthy';
  await cluster.pass(MINUTE);
  expect(inbox).toHaveLength(1);
});

describe('a rolling restart', () => {
  async function restartServers(cluster: Cluster): Promise<void> {
    for (const host of cluster.servers.filter(({ status }) => status === 'running')) {
      await restart(cluster, [host]);
      await cluster.pass(30_000);
    }
    await cluster.wait(10 * MINUTE);
  }

  test.each([
    ['an hour', 60],
    ['so long that it is no longer listed', 25 * 60],
  ])('neither ends nor misdates the outage of a host that is down for %s', async (_, minutes) => {
    const { cluster, inbox, n4 } = await boot();
    cluster.end(n4, 'crashed');
    await cluster.wait(10 * MINUTE);
    await cluster.pass(minutes * MINUTE, 30_000);
    inbox.length = 0;
    await restartServers(cluster);
    expect(inbox).toEqual([]);

    cluster.start(n4);
    await cluster.wait(3 * MINUTE);
    expect(inbox).toHaveLength(1);
    expect(inbox[0]?.text).toMatch(
      /^All is well. Earlier, for .* from 2030-01-01 23:54 UTC: n4 is/,
    );
  });

  test('does not pass for the return of a dead gossip-only host, which new agents never list', async () => {
    const { cluster, inbox, n5 } = await boot();
    cluster.end(n5, 'crashed');
    await cluster.wait(10 * MINUTE);
    await restartServers(cluster);
    expect(inbox.map(({ text }) => text)).toEqual([
      expect.stringMatching(/^n5 is down/),
      expect.stringContaining('n5 never came back'),
    ]);
  });
});

describe('the all-clear after a real repair', () => {
  async function bootAndRepair() {
    const scene = await boot();
    scene.n4.fault = fault('disk-full');
    await scene.cluster.wait(5 * MINUTE);
    scene.n4.fault = null;
    scene.inbox.length = 0;
    return scene;
  }

  test('takes little more than a minute if no host restarts', async () => {
    const { cluster, inbox } = await bootAndRepair();
    await cluster.pass(80_000);
    expect(inbox).toMatchObject([{ isAllClear: true }]);
  });

  test('takes two minutes if a restart was the repair', async () => {
    const { cluster, inbox, n4 } = await bootAndRepair();
    await restart(cluster, [n4]);
    await cluster.pass(2 * MINUTE + 15_000);
    expect(inbox).toMatchObject([{ isAllClear: true }]);
  });

  test('takes five minutes if the host was stopped for good', async () => {
    const { cluster, inbox, n4 } = await bootAndRepair();
    cluster.end(n4, 'stopped');
    await cluster.pass(5 * MINUTE + 15_000);
    expect(inbox).toMatchObject([{ isAllClear: true }]);
  });

  test('does not wait for the end of a long rolling restart', async () => {
    const cluster = new Cluster({ gossipOnly: 30 });
    const [n1] = cluster.hosts as [Host];
    await cluster.boot();
    n1.isDiskFull = true;
    await cluster.wait(5 * MINUTE);
    n1.isDiskFull = false;
    for (const host of cluster.hosts.slice(-10)) {
      await restart(cluster, [host]);
      await cluster.pass(17_000);
    }
    expect(cluster.inbox.at(-1)?.isAllClear).toBe(true);
  });

  test('does not wait forever for a host that keeps restarting', async () => {
    const { cluster, inbox, n5 } = await bootAndRepair();
    for (let minute = 0; minute < 8; minute++) {
      await restart(cluster, [n5]);
      await cluster.pass(MINUTE - 3000);
    }
    expect(inbox).toMatchObject([{ isAllClear: true }]);
  });
});
