// Network partitions on real hosts, with and without a majority.

import { expect, test } from 'vitest';
import { describeHosts, newHosts } from '../../support/host-tests.ts';
import { watchCutOff } from '../../support/hosts.ts';
import { sharedNowMs } from '../../support/one-clock.ts';
import { overlapMs } from '../../support/worker-watch.ts';

describeHosts('five voters, split 3|2', () => {
  test('fence the minority before the majority declares it failed, and recover without a restart', async () => {
    const lab = await newHosts(5);
    const [minority, majority] = [lab.those([1, 2]), lab.those([3, 4, 5])];
    // A command that ignores TERM must also end in time.
    const runs = minority.map((host, i) => lab.run(host, 'quorate', { isStubborn: i === 0 }));
    await lab.waitForWorkers(minority);
    const before = await Promise.all(minority.map(async ({ agent }) => (await agent.status()).sessionNumber));

    await lab.net.split([1, 2], [3, 4, 5]);
    const cutAtMs = sharedNowMs();
    const cutOffs = await Promise.all(minority.map((host) => watchCutOff(lab, cutAtMs, host, majority)));
    for (const { marginMs } of cutOffs) expect(marginMs).toBeGreaterThan(0);
    for (const run of runs) expect((await lab.fleet.endOf(run, 'run')).code).toBe(124);
    for (const { agent } of minority) {
      expect(await agent.get('/v1/quorum')).toMatchObject({ status: 503, quorate: 'false' });
      // A minority can suspect members, but never declares them failed.
      expect((await agent.members()).map(({ state }) => state)).not.toContain('failed');
    }

    await lab.net.heal();
    await lab.waitForQuorate(lab.hosts);
    await lab.fleet.waitForView(
      lab.hosts.map(({ agent }) => agent),
      { n1: 'alive', n2: 'alive', n3: 'alive', n4: 'alive', n5: 'alive' },
    );
    for (const [i, { agent }] of minority.entries()) expect((await agent.status()).sessionNumber).toBeGreaterThan(before[i]!);
    expect(lab.hosts.map(({ agent }) => agent.hasEnded)).toEqual([false, false, false, false, false]);
  });

  test('never run two workers when the leader is cut off', async () => {
    const lab = await newHosts(5);
    const leader = await lab.waitForLeader(lab.hosts);
    const majority = lab.hosts.filter((host) => host !== leader);
    for (const host of lab.hosts) lab.run(host, 'leader', { isStubborn: true });
    await lab.waitForWorkers([leader]);

    await lab.net.split(
      [leader.number],
      majority.map(({ number }) => number),
    );
    const cutAtMs = sharedNowMs();
    const { marginMs } = await watchCutOff(lab, cutAtMs, leader, majority);
    expect(marginMs).toBeGreaterThan(0);
    const next = await lab.waitForLeader(majority, leader);
    await lab.waitForWorkers([next]);
    const [old, young] = [leader, next].map(({ name }) => lab.workers.lives.filter((life) => life.name === name));
    expect(Number(young![0]!.token)).toBeGreaterThan(Number(old![0]!.token));

    await lab.net.heal();
    await lab.waitForQuorate(lab.hosts);
    expect(overlapMs(lab.workers.lives, sharedNowMs())).toBe(0);
    expect(await lab.waitForLeader(lab.hosts)).toBe(next);
  });
});
