// R15: a voter misses more versions than its peers can resend, and catches up by snapshot. It must
// not act on requests that were met meanwhile, and the snapshot alone must not delay a failover.
// skipped-epochs.test.ts and skipped-copy.test.ts have the cases in which it does have to wait.

import { expect, test } from 'vitest';
import { LIMITS } from '../../src/quorum/index.ts';
import type { SimulatedAgent, SimulatedCluster } from '../simulator/script/cluster.ts';
import { request, timeUntil } from '../simulator/script/holders.ts';
import { atRest, failureReportedAtMs, quorate } from '../simulator/script/setups.ts';

const versionOf = (agent: SimulatedAgent): number => agent.node.clusterState!.version;

/** Has the agent take enough locks, one per version, that a host which missed them must skip. */
function decideManyVersions(cluster: SimulatedCluster, agent: SimulatedAgent): void {
  for (let number = 1; number <= LIMITS.deltasMax + 1; number++) {
    request(agent, `lock${number}`, number);
    cluster.pass(50);
  }
}

test('a request that was met and undone in skipped versions is not carried out again', () => {
  const { cluster, leader, others } = atRest(3);
  const [operatorHost, behind] = others;

  // The voter hears the first request, but neither its outcome nor the second request.
  cluster.isTcpAllowed = false;
  cluster.shouldDrop = ({ from, to, messages }) =>
    (from === behind || to === behind) &&
    messages.some((message) =>
      message.kind === 'request'
        ? message.change.kind === 'use-key' && message.change.keyId === 2
        : message.kind !== 'heartbeat' && message.kind !== 'ack',
    );
  for (const keyId of [1, 2]) {
    operatorHost.command({ kind: 'use-key', keyId });
    cluster.pass(200);
    expect(leader.node.clusterState!.keyId).toBe(keyId);
  }
  decideManyVersions(cluster, leader);

  cluster.isTcpAllowed = true;
  cluster.shouldDrop = null;
  cluster.pass(10_000);
  expect(versionOf(behind)).toBe(versionOf(leader));
  expect(leader.node.clusterState!.keyId).toBe(2);
});

test('an agent repeats its own unmet request after a snapshot', () => {
  const { cluster, all } = atRest(4, { maxVoters: 3 });
  const [proposer, , , behind] = all;
  cluster.isolate(behind);
  decideManyVersions(cluster, proposer);
  cluster.shouldDrop = ({ from, messages }) =>
    from === behind &&
    versionOf(behind) < versionOf(proposer) &&
    messages.some(({ kind }) => kind === 'request');
  cluster.heal();

  const useKey = behind.command({ kind: 'use-key', keyId: 1 });
  cluster.pass(10_000);
  expect(useKey.result).toStrictEqual({ kind: 'done' });
});

test('a voter that came back in skipped versions does not count as down all along', () => {
  const { cluster, all, seeds } = atRest(6, { maxVoters: 5 }, 30_000);
  const [proposer, , , behind, stopping] = all;
  stopping.command({ kind: 'stop' });
  cluster.pass(480_000);
  const successor = cluster.restart(stopping, { seeds });
  cluster.isolate(behind);
  cluster.pass(150_000);
  expect(quorate(successor)).toBe(true);
  successor.command({ kind: 'stop' });
  cluster.pass(1000);
  decideManyVersions(cluster, proposer);

  cluster.heal();
  cluster.pass(20_000);
  expect(proposer.node.clusterState!.voters.map(({ name }) => name)).toContain('n5');
});

// The failover delay keeps the first process's session open after the second has taken over its id.
// The agent's own `checkInvariants` fails if it still credits that process with the session.
test('a process has no session once a snapshot shows that its host was forgotten', () => {
  const { cluster, all, seeds } = atRest(5, { maxVoters: 3 });
  const [proposer, , , behind, forgotten] = all;
  proposer.command({ kind: 'failover-delay', ms: 20_000, forMs: null });
  cluster.pass(2000);
  forgotten.crash();
  const successor = cluster.restart(forgotten, { seeds });
  cluster.pass(10_000);
  cluster.isolate(behind);
  successor.crash();
  cluster.pass(30_000);
  const forget = proposer.command({ kind: 'forget', name: 'n5' });
  cluster.pass(1000);
  expect(forget.result).toStrictEqual({ kind: 'done' });
  decideManyVersions(cluster, proposer);

  cluster.heal();
  cluster.pass(10_000);
  expect(versionOf(behind)).toBe(versionOf(proposer));
});

// The agent's own `checkInvariants` fails if it still credits the first process with its session.
test("a process has no session once a snapshot shows the end of its successor's", () => {
  const { cluster, all, seeds } = atRest(4, { maxVoters: 3 });
  const [proposer, , behind, restarting] = all;
  cluster.isTcpAllowed = false;
  cluster.shouldDrop = ({ from, to, messages }) =>
    to === behind && (from?.node.name === 'n4' || messages.some(({ kind }) => kind === 'deltas'));
  restarting.command({ kind: 'stop' });
  cluster.pass(1000);
  const successor = cluster.restart(restarting, { seeds });
  expect(timeUntil(cluster, () => quorate(successor), 2000)).toBeLessThan(2000);
  successor.command({ kind: 'stop' });
  decideManyVersions(cluster, proposer);

  cluster.isTcpAllowed = true;
  cluster.shouldDrop = null;
  cluster.pass(10_000);
  expect(versionOf(behind)).toBe(versionOf(proposer));
  expect(behind.node.member('n4', behind.nowMs())?.state).toBe('stopped');
});

test.each(['locks', 'locks and one vote'])('skipping %s does not delay a failover', (what) => {
  const { cluster, leader, others } = atRest(what === 'locks' ? 3 : 5, {}, 30_000);
  const [, behind] = others;
  if (what !== 'locks') {
    leader.command({ kind: 'voters', remove: others[3]!.node.name });
    cluster.pass(10_000);
  }
  cluster.isTcpAllowed = false;
  cluster.shouldDrop = ({ to, messages }) =>
    to === behind && messages.some(({ kind }) => kind === 'deltas');
  if (what !== 'locks') leader.command({ kind: 'voters', remove: others[2]!.node.name });
  decideManyVersions(cluster, leader);
  const newestVersion = versionOf(leader);
  const crashedAtMs = cluster.scheduler.nowMs;
  leader.crash();

  cluster.pass(2000);
  expect(newestVersion - versionOf(behind)).toBeGreaterThan(LIMITS.deltasMax);
  cluster.isTcpAllowed = true;
  cluster.shouldDrop = null;
  expect(timeUntil(cluster, () => versionOf(behind) === newestVersion, 2000)).toBeLessThan(2000);

  cluster.pass(10_000);
  const failoverMs = failureReportedAtMs(cluster, leader, crashedAtMs) - crashedAtMs;
  expect(failoverMs).toBeLessThan(behind.node.timings.failMs + 100);
});
