// A host's last heartbeats are delayed, and arrive after some voters have already accepted that its
// session should end for being silent (R2, R3).

import { expect, test } from 'vitest';
import type {
  CapturedPacket,
  SimulatedAgent,
  SimulatedCluster,
} from '../simulator/script/cluster.ts';
import {
  release,
  request,
  stopLockCommand,
  timeUntil,
  watchHolders,
} from '../simulator/script/holders.ts';
import { atRest, quorate } from '../simulator/script/setups.ts';

function isAbout({ messages }: CapturedPacket, ...kinds: readonly string[]): boolean {
  return messages.some((message) =>
    kinds.includes(message.kind === 'relayed' ? message.inner.kind : message.kind),
  );
}

/** Whether this voter has accepted that the host's session ends in the next version. */
function hasAccepted(voter: SimulatedAgent, host: SimulatedAgent): boolean {
  const { acceptor = null, clusterState = null } = voter.savedStates.at(-1) ?? {};
  const isNext = acceptor?.version === (clusterState?.version ?? 0) + 1;
  return (
    isNext &&
    acceptor?.accepted?.change.ends.some(
      ({ id, how }) => id === host.node.id && how === 'silent',
    ) === true
  );
}

/**
 * Cuts a host off after it's granted a session but before it finds out, and holds its packets in
 * the network.
 */
class Unaware {
  readonly #cluster: SimulatedCluster;
  readonly #host: SimulatedAgent;
  readonly #late = new Map<SimulatedAgent, Uint8Array>();
  state: 'asks' | 'deaf' | 'away' | 'back' = 'asks';
  /** Picks the packets to drop once the network is back. */
  losesLater: (packet: CapturedPacket) => boolean = () => false;

  constructor(cluster: SimulatedCluster, host: SimulatedAgent) {
    this.#cluster = cluster;
    this.#host = host;
    cluster.shouldDrop = (packet) => this.#loses(packet);
  }

  #loses(packet: CapturedPacket): boolean {
    const { from, to, messages, bytes } = packet;
    const beat =
      from === this.#host ? messages.find(({ kind }) => kind === 'heartbeat') : undefined;
    if (this.state === 'asks' && beat?.kind === 'heartbeat' && beat.wantsSession) {
      this.state = 'deaf';
    }
    this.#cluster.isTcpAllowed = this.state === 'asks' || this.state === 'back';
    if (this.state === 'back') return this.losesLater(packet);
    if (this.state === 'away' && beat !== undefined && to !== undefined) this.#late.set(to, bytes);
    return (
      this.state !== 'asks' && (to === this.#host || (from === this.#host && this.state === 'away'))
    );
  }

  /**
   * Runs until the host's session is open and `count` voters have accepted that it ends, then
   * delivers the held packets.
   */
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
    this.#cluster.isTcpAllowed = true;
    for (const [to, bytes] of this.#late) {
      this.#cluster.resend(this.#host.address, to.address, bytes);
    }
  }

  #passUntil(condition: () => boolean): void {
    for (let i = 0; i < 60_000 && !condition(); i++) this.#cluster.pass(1);
    expect(condition()).toBe(true);
  }
}

// The voters used to acknowledge the late heartbeat because it named no session. The host then
// learned of its session and counted those acks toward it, so two hosts held the lock for 1.7 s.
test('a host gets no lease for a session that is ending before the host has learned of it', () => {
  const { cluster, all } = atRest(5, { maxVoters: 3, diskMs: 5 });
  const [n1, n2, n3, host, other] = all;
  const seen = watchHolders(cluster);
  request(other, 'web', 1);
  cluster.pass(3000);

  // Hold back one copy of its lock request for several seconds.
  const requests = new Map<SimulatedAgent, Uint8Array>();
  cluster.shouldDrop = ({ from, to, messages, bytes }) => {
    if (
      from !== host ||
      to === undefined ||
      requests.has(to) ||
      !messages.some(({ kind }) => kind === 'lock-requests')
    ) {
      return false;
    }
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

  // The host doesn't hear that its session has ended, either.
  unaware.losesLater = ({ to, messages }) =>
    to === host &&
    messages.some(
      (message) =>
        message.kind === 'deltas' &&
        message.changes.some(({ ends }) => ends.some(({ id }) => id === host.node.id)),
    );
  while (unaware.state !== 'deaf') cluster.pass(1);
  cluster.pass(100);
  for (const [to, bytes] of requests) cluster.resend(host.address, to.address, bytes);
  cluster.pass(100);
  release(other);
  cluster.pass(500);
  request(other, 'web', 2);
  unaware.returnAfter(2, [n1, n2, n3]);
  cluster.pass(15_000);
  expect(seen.most).toBe(1);
});

// Some voters had accepted the end of the session and could accept nothing else. The others had
// heard from the host, and refused to end it as long as it lived. That blocked every failover, lock
// and command: for 31 s with five voters, and forever with seven.
test.each([
  [5, 2],
  [7, 3],
])(
  '%i voters soon decide again after %i of them accepted the end of a session whose host is back',
  { tags: 'slow' },
  (count, accepting) => {
    const { cluster, all } = atRest(count + 1, { maxVoters: count, diskMs: 2 });
    const voters = all.slice(0, count);
    all[count]!.crash();
    cluster.pass(10_000);
    const host = cluster.restart(all[count]!, { seeds: voters.map(({ address }) => address) });
    const unaware = new Unaware(cluster, host);
    const reached = new Set<SimulatedAgent>();
    const during = cluster.shouldDrop!;
    cluster.shouldDrop = (packet) => {
      if (during(packet)) return true;
      const { from, to, messages } = packet;
      if (
        unaware.state !== 'away' ||
        !messages.some((message) => message.kind === 'accept' && message.change.ends.length > 0)
      ) {
        return false;
      }
      reached.add(from!);
      if (reached.size < accepting) reached.add(to!);
      return !reached.has(to!);
    };

    unaware.returnAfter(accepting, voters);
    const stop = voters[0]!.command(stopLockCommand('web'));
    cluster.pass(5000);
    expect(stop.result).toStrictEqual({ kind: 'done' });
  },
);

// The other voters used to refuse the end of only one session at a time, and kept acknowledging the
// other in the meantime.
test.each([
  [5, 2],
  [7, 3],
])(
  '%i voters soon decide again after %i of them accepted the end of two sessions whose hosts are back',
  { tags: 'slow' },
  (count, accepting) => {
    const { cluster, all } = atRest(count + 2, { maxVoters: count, diskMs: 2 });
    const voters = all.slice(0, count);
    const away = all.slice(count);
    // Cut both hosts off, and stall the voters so that both sessions end in the same version.
    cluster.cut(away, voters);
    cluster.shouldDrop = (packet) => isAbout(packet, 'prepare');
    cluster.pass(6000);
    const accepts = (voter: SimulatedAgent): boolean =>
      away.every((host) => hasAccepted(voter, host));
    const reached = new Set<SimulatedAgent>();
    cluster.shouldDrop = (packet) => {
      if (!isAbout(packet, 'accept')) return false;
      reached.add(packet.from!);
      if (reached.size < accepting) reached.add(packet.to!);
      return !reached.has(packet.to!);
    };

    for (let i = 0; i < 20_000 && voters.filter(accepts).length < accepting; i++) cluster.pass(1);
    expect(voters.filter(accepts).length).toBe(accepting);
    // The other voters hear from the first host before they're asked to accept, and from the second
    // three seconds later.
    cluster.heal();
    cluster.cut([away[1]!], all);
    cluster.shouldDrop = (packet) => isAbout(packet, 'prepare', 'accept');
    cluster.pass(1500);
    cluster.shouldDrop = null;
    cluster.pass(1500);
    cluster.heal();
    const version = (): number => Math.max(...voters.map(({ node }) => node.clusterState!.version));
    const before = version();
    const takesMs = timeUntil(cluster, () => version() > before, 300_000);
    expect(takesMs).toBeLessThan(10_000);
  },
);

// A voter that has refused to end a session stops supporting it until that version is decided, so
// someone has to decide it.
test('a host survives the loss of a voter long after another voter refused to end its session', () => {
  const { cluster, all } = atRest(4, { maxVoters: 3 });
  const voters = all.slice(0, 3);
  all[3].crash();
  cluster.pass(10_000);
  const host = cluster.restart(all[3], { seeds: [all[0].address] });

  // Cut it off as soon as it has asked for a session.
  let hasAsked = false;
  cluster.shouldDrop = ({ from, to, messages }) => {
    hasAsked ||=
      from === host &&
      messages.some((message) => message.kind === 'heartbeat' && message.wantsSession);
    return hasAsked && to === host;
  };
  while (!hasAsked) cluster.pass(1);
  cluster.cut([host], voters);

  // The promises arrive a second late, by which time the host is back.
  const late: (() => void)[] = [];
  let proposer = voters[0]!;
  cluster.shouldDrop = ({ from, to, messages, bytes }) => {
    if (!messages.some((message) => message.kind === 'promise' && message.leftMs[0] === 0)) {
      return false;
    }
    proposer = to!;
    late.push(() => cluster.resend(from!.address, to!.address, bytes));
    return true;
  };

  for (let ms = 0; ms < 10_000 && late.length === 0; ms++) cluster.pass(1);
  cluster.heal();
  cluster.shouldDrop = (packet) => isAbout(packet, 'accept', 'prepare');
  cluster.pass(1100);
  for (const send of late) send();
  cluster.pass(1000);
  cluster.shouldDrop = null;
  cluster.pass(120_000);
  expect(quorate(host)).toBe(true);

  const sinceMs = cluster.scheduler.nowMs;
  voters.find((voter) => voter !== proposer)!.crash();
  cluster.pass(10_000);
  expect(cluster.eventTimes(host, 'fenced', sinceMs)).toStrictEqual([]);
});
