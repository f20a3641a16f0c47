// The last heartbeats of a host are late: they arrive when some voters have already accepted that its session ends for its silence (R2, R3).

import { expect, test } from 'vitest';
import { release, request, stopOf, timeUntil, watchHolders } from '../support/holders.ts';
import type {
  CapturedPacket,
  SimulatedAgent,
  SimulatedCluster,
} from '../support/simulated-cluster.ts';
import { atRest, quorate } from '../support/watch.ts';

function isAbout({ messages }: CapturedPacket, ...kinds: readonly string[]): boolean {
  return messages.some((message) =>
    kinds.includes(message.kind === 'relayed' ? message.inner.kind : message.kind),
  );
}

/** Whether this voter has accepted that the session of a host ends in the next version. */
function hasAccepted(voter: SimulatedAgent, of: SimulatedAgent): boolean {
  const { acceptor = null, clusterState = null } = voter.saved.at(-1) ?? {};
  const isNext = acceptor?.version === (clusterState?.version ?? 0) + 1;
  return (
    isNext &&
    acceptor?.accepted?.change.ends.some(({ id, how }) => id === of.node.id && how === 'silent') ===
      true
  );
}

/** A host gets a session, and is cut off before it knows that. Its packets wait in the network. */
class Unaware {
  readonly #cluster: SimulatedCluster;
  readonly #host: SimulatedAgent;
  readonly #late = new Map<SimulatedAgent, Uint8Array>();
  state: 'asks' | 'deaf' | 'away' | 'back' = 'asks';
  /** Packets that are lost when the network works again. */
  losesLater: (packet: CapturedPacket) => boolean = () => false;

  constructor(cluster: SimulatedCluster, host: SimulatedAgent) {
    this.#cluster = cluster;
    this.#host = host;
    cluster.loses = (packet) => this.#loses(packet);
  }

  #loses(packet: CapturedPacket): boolean {
    const { from, to, messages, bytes } = packet;
    const beat =
      from === this.#host ? messages.find(({ kind }) => kind === 'heartbeat') : undefined;
    if (this.state === 'asks' && beat?.kind === 'heartbeat' && beat.wantsSession)
      this.state = 'deaf';
    this.#cluster.hasStreams = this.state === 'asks' || this.state === 'back';
    if (this.state === 'back') return this.losesLater(packet);
    if (this.state === 'away' && beat !== undefined && to !== undefined) this.#late.set(to, bytes);
    return (
      this.state !== 'asks' && (to === this.#host || (from === this.#host && this.state === 'away'))
    );
  }

  /** Passes the time until its session is open, and `count` voters have accepted that it ends. Then its packets arrive. */
  returnAfter(count: number, voters: readonly SimulatedAgent[]): void {
    const { name, sessionNumber } = this.#host.node;
    this.#passUntil(
      () =>
        this.state === 'deaf' &&
        voters.every((voter) => (voter.view(name)?.sessionNumber ?? 0) > sessionNumber),
    );
    this.state = 'away';
    this.#passUntil(() => voters.filter((voter) => hasAccepted(voter, this.#host)).length >= count);
    this.state = 'back';
    this.#cluster.hasStreams = true;
    for (const [to, bytes] of this.#late)
      this.#cluster.network.send(this.#host.address, to.address, bytes);
  }

  #passUntil(isSo: () => boolean): void {
    for (let i = 0; i < 60_000 && !isSo(); i++) this.#cluster.pass(1);
    expect(isSo()).toBe(true);
  }
}

// The voters acknowledged the late heartbeat, because it named no session. The host then learned of its session, and used these acknowledgements
// for it: two hosts held the lock for 1.7 s.
test('a host does not get a lease for a session that it does not know yet and that is ending', () => {
  const { cluster, all } = atRest(5, { maxVoters: 3, diskMs: 5 });
  const [n1, n2, n3, host, other] = all;
  const seen = watchHolders(cluster);
  request(other, 'web', 1);
  cluster.pass(3000);
  // One copy of its request for the lock is delayed for seconds.
  const requests = new Map<SimulatedAgent, Uint8Array>();
  cluster.loses = ({ from, to, messages, bytes }) => {
    if (
      from !== host ||
      to === undefined ||
      requests.has(to) ||
      !messages.some(({ kind }) => kind === 'lock-requests')
    )
      return false;
    requests.set(to, bytes);
    return true;
  };
  request(host, 'web', 1);
  cluster.pass(800);
  cluster.cut([host], [n1, n2, n3, other]);
  while (quorate(host)) cluster.pass(5);
  cluster.pass(200);
  cluster.heal();
  const unaware = new Unaware(cluster, host);
  // It does not hear that its session has ended either.
  unaware.losesLater = ({ to, messages }) =>
    to === host &&
    messages.some(
      (message) =>
        message.kind === 'deltas' &&
        message.changes.some(({ ends }) => ends.some(({ id }) => id === host.node.id)),
    );
  while (unaware.state !== 'deaf') cluster.pass(1);
  cluster.pass(100);
  for (const [to, bytes] of requests) cluster.network.send(host.address, to.address, bytes);
  cluster.pass(100);
  release(other);
  cluster.pass(500);
  request(other, 'web', 2);
  unaware.returnAfter(2, [n1, n2, n3]);
  cluster.pass(15_000);
  expect(seen.most).toBe(1);
});

// Some voters had accepted the end of the session, and could accept nothing else. The others had heard the host, and refused that for as long as it
// lived: no failover, no lock and no command for 31 s with five voters, and for ever with seven.
test.each([
  [5, 2],
  [7, 3],
])(
  '%i voters decide again soon after %i of them accepted the end of a session that is heard again',
  (count, accepting) => {
    const { cluster, all } = atRest(count + 1, { maxVoters: count, diskMs: 2 });
    const voters = all.slice(0, count);
    all[count]!.driver.halt();
    cluster.pass(10_000);
    const host = cluster.restart(all[count]!, { seeds: voters.map(({ address }) => address) });
    const unaware = new Unaware(cluster, host);
    const reached = new Set<SimulatedAgent>();
    const during = cluster.loses!;
    cluster.loses = (packet) => {
      if (during(packet)) return true;
      const { from, to, messages } = packet;
      if (
        unaware.state !== 'away' ||
        !messages.some((message) => message.kind === 'accept' && message.change.ends.length > 0)
      )
        return false;
      reached.add(from!);
      if (reached.size < accepting) reached.add(to!);
      return !reached.has(to!);
    };
    unaware.returnAfter(accepting, voters);
    const asked = voters[0]!.command(stopOf('web'));
    cluster.pass(5000);
    expect(asked.result).toStrictEqual({ kind: 'done' });
  },
);

// The other voters only refused the end of one session at a time, and acknowledged the other one meanwhile.
test.each([
  [5, 2],
  [7, 3],
])(
  '%i voters decide again soon after %i of them accepted the end of two sessions that are heard again',
  (count, accepting) => {
    const { cluster, all } = atRest(count + 2, { maxVoters: count, diskMs: 2 });
    const [voters, away] = [all.slice(0, count), all.slice(count)];
    // The hosts are cut off. Packets between the voters are late, so both sessions end in one version.
    cluster.cut(away, voters);
    cluster.loses = (packet) => isAbout(packet, 'prepare');
    cluster.pass(6000);
    const accepts = (voter: SimulatedAgent): boolean =>
      away.every((host) => hasAccepted(voter, host));
    const reached = new Set<SimulatedAgent>();
    cluster.loses = (packet) => {
      if (!isAbout(packet, 'accept')) return false;
      reached.add(packet.from!);
      if (reached.size < accepting) reached.add(packet.to!);
      return !reached.has(packet.to!);
    };
    for (let i = 0; i < 20_000 && voters.filter(accepts).length < accepting; i++) cluster.pass(1);
    expect(voters.filter(accepts).length).toBe(accepting);
    // The other voters hear the first host before the request to accept, and the second one three seconds later.
    cluster.heal();
    cluster.cut([away[1]!], all);
    cluster.loses = (packet) => isAbout(packet, 'prepare', 'accept');
    cluster.pass(1500);
    cluster.loses = null;
    cluster.pass(1500);
    cluster.heal();
    const version = (): number => Math.max(...voters.map(({ node }) => node.clusterState!.version));
    const before = version();
    const takesMs = timeUntil(cluster, () => version() > before, 300_000);
    expect(takesMs).toBeLessThan(10_000);
  },
);

// A voter that has refused the end of a session supports it no more, until the version is decided. Somebody has to decide that version.
test('a host survives the loss of a voter, long after another one has refused the end of its session', () => {
  const { cluster, all } = atRest(4, { maxVoters: 3 });
  const voters = all.slice(0, 3);
  all[3].driver.halt();
  cluster.pass(10_000);
  const host = cluster.restart(all[3], { seeds: [all[0].address] });
  // It is cut off when it has asked for a session.
  let hasAsked = false;
  cluster.loses = ({ from, to, messages }) => {
    hasAsked ||=
      from === host && messages.some((one) => one.kind === 'heartbeat' && one.wantsSession);
    return hasAsked && to === host;
  };
  while (!hasAsked) cluster.pass(1);
  cluster.cut([host], voters);
  // The answers to the first poll are a second late, and the host is back by then.
  const late: (() => void)[] = [];
  let proposer = voters[0]!;
  cluster.loses = ({ from, to, messages, bytes }) => {
    if (!messages.some((one) => one.kind === 'promise' && one.leftMs[0] === 0)) return false;
    proposer = to!;
    late.push(() => cluster.network.send(from!.address, to!.address, bytes));
    return true;
  };
  for (let ms = 0; ms < 10_000 && late.length === 0; ms++) cluster.pass(1);
  cluster.heal();
  cluster.loses = (packet) => isAbout(packet, 'accept', 'prepare');
  cluster.pass(1100);
  for (const send of late) send();
  cluster.pass(1000);
  cluster.loses = null;
  cluster.pass(120_000);
  expect(quorate(host)).toBe(true);
  const sinceMs = cluster.scheduler.nowMs;
  voters.find((one) => one !== proposer)!.driver.halt();
  cluster.pass(10_000);
  expect(cluster.eventTimes(host, 'fenced', sinceMs)).toStrictEqual([]);
});
