// Finds out whether this host's own network is much worse than its peers'.
//
// Suppose host A loses 80 % of its packets, or its link goes down every few seconds. Some of its
// answers still get through, so its peers either list it as live or see it flap. Each peer contacts
// A too rarely to judge it. A sees all of its own losses, so A decides.
//
// 1. In each gossip *round*, we push our counters to one peer. If it doesn't answer, the round is
//    *missed*. That may be the fault of the peer or of the link to it, so the next round also
//    probes two *controls*: the peers that have answered most recently. If a control doesn't answer
//    either, we count an *own miss*.
// 2. Each peer's answer reports how many rounds that peer has missed. If our own misses far exceed
//    those reports, we gossip that we are *unstable*. If the network is equally bad for everybody,
//    nobody is unstable.
//
// Only load balancers and operators act on this. An unstable member is probed and suspected like
// any other, and keeps its lease and its locks.

import type { MonotonicMs } from '../../base/pure/monotonic.ts';
import type { LocalMember } from '../list/local-member.ts';
import type { Member } from '../list/member.ts';
import { type Answer, type GossipStep, LIST_LIMITS } from '../messages.ts';
import type { DigestSender } from '../spreading/push-counters.ts';
import type { Values } from '../values/values.ts';

/** The key that a process sets among its gossiped values while its own network is bad. */
export const UNSTABLE = 'unstable';

/** How many rounds we remember, and how many we need before we report our misses to peers. */
const ROUND_HISTORY = { max: LIST_LIMITS.missedRoundsMax, min: 16 };
/** We are unstable if own misses >= EXCESS_MISSES + 2 * a typical peer's missed rounds. */
const EXCESS_MISSES = 6;
/**
 * We are only unstable if at least this share of our missed rounds are own misses. If our link to
 * one peer is broken, every push to it is missed, and we probe the controls each time. Even slight
 * packet loss would then add up to `EXCESS_MISSES`.
 */
const OWN_MISS_SHARE_MIN = 1 / 2;
/**
 * After this many rounds without any answer, we stop counting misses, so that a single outage can't
 * make us unstable.
 */
const SILENT_ROUNDS_MAX = 4;
/**
 * How many controls we probe. These probes bypass our limit on outgoing traffic
 * (spreading/budget.ts, R14 in quorum/RULES.md), because a lossy host has already reached that
 * limit.
 */
const CONTROL_COUNT = 2;
/** How many peers' reports we keep, and how many of them `typicalMissedRounds` treats as new. */
const PEER_REPORTS = { max: 8, newest: 3 };
/** For this many rounds after becoming unstable, we tell everybody who probes us. */
const ANNOUNCE_ROUNDS = 20;

type MissedRoundsReport = Pick<Answer, 'missedRounds'>;

interface Round {
  /** Our counter when the round began. Answers echo it, so we can match even late ones. */
  readonly counter: number;
  /** The peer that we pushed to, or undefined if none was left. */
  readonly peer: Member | undefined;
  isMissed: boolean;
  /** The controls that we probed in this round, and that haven't answered yet. */
  silentControls: readonly Member[];
}

interface PeerReport {
  readonly peer: Member;
  readonly missedRounds: number;
  /** Our counter when we asked. We drop the report once it's older than our oldest round. */
  readonly counter: number;
}

export class SelfCheck {
  readonly #self: LocalMember;
  readonly #digests: DigestSender;
  /** Our recent rounds, newest first. The first still awaits answers, and doesn't count yet. */
  #rounds: readonly Round[] = [];
  /**
   * The peers that answered most recently and aren't unstable, newest first. We keep one more than
   * we probe, because the peer that missed the push can't be its own control.
   */
  #controls: readonly Member[] = [];
  /** What our peers have said about their own rounds, newest first. */
  #peerReports: readonly PeerReport[] = [];
  #report: MissedRoundsReport = {};
  #silentRounds = 0;
  #announceRoundsLeft = 0;

  constructor(self: LocalMember, digests: DigestSender) {
    this.#self = self;
    this.#digests = digests;
  }

  /** The count of missed rounds that we include in our answers. */
  get report(): MissedRoundsReport {
    return this.#report;
  }

  /**
   * Whether we have only just become unstable. We then keep saying so, since most of our packets
   * are lost.
   */
  get isNewlyUnstable(): boolean {
    return this.#announceRoundsLeft > 0;
  }

  /** Records this round's push to `peer`, and probes the controls if the last round was missed. */
  beginRound(peer: Member | undefined, step: GossipStep): void {
    if (this.isNewlyUnstable) this.#announceRoundsLeft -= 1;
    this.#silentRounds += 1;
    // Further rounds of a long outage don't count as missed. We still record them, so that they
    // push older rounds out of our history.
    const isCounted = this.#silentRounds <= SILENT_ROUNDS_MAX;
    const controls = isCounted ? this.#nextControls() : [];
    for (const control of controls) {
      if (control !== peer) this.#digests.sendProbe(control, step);
    }

    const counter = this.#self.counterAt(step.now);
    const pastRounds = this.#rounds.slice(0, ROUND_HISTORY.max);
    this.#rounds = [
      { counter, peer, isMissed: isCounted, silentControls: controls },
      ...pastRounds,
    ];
    this.#report = reportOn(pastRounds);
  }

  #nextControls(): readonly Member[] {
    const [last] = this.#rounds;
    if (last === undefined) return [];
    this.#dropSilentControls(last);
    if (!isUnexplainedMiss(last)) return [];
    return this.#controls.filter((control) => control !== last.peer).slice(0, CONTROL_COUNT);
  }

  /**
   * Drops the controls that didn't answer, since they may be dead. If nobody at all answered, the
   * fault may be ours, so we keep them.
   */
  #dropSilentControls({ silentControls }: Round): void {
    const didAnyPeerAnswer = this.#silentRounds === 1;
    if (!didAnyPeerAnswer) return;
    this.#controls = this.#controls.filter((control) => !silentControls.includes(control));
  }

  observeAnswer(peer: Member, { echo, missedRounds }: Answer, now: MonotonicMs): void {
    this.#silentRounds = 0;
    const round = this.#rounds.find(({ counter }) => counter === echo);
    if (round !== undefined) {
      if (round.peer === peer) round.isMissed = false;
      round.silentControls = round.silentControls.filter((control) => control !== peer);
    }
    if (!isUnstable(peer)) {
      this.#controls = [
        peer,
        ...this.#controls.filter((other) => other !== peer).slice(0, CONTROL_COUNT),
      ];
    }

    // We only decide when a peer's report arrives. Without one, we can't tell whether our peers are
    // any better off.
    if (missedRounds === undefined) return;
    const oldestCounter = this.#rounds.at(-1)?.counter ?? 0;
    const others = this.#peerReports.filter(
      (other) => other.peer !== peer && other.counter >= oldestCounter,
    );
    this.#peerReports = [{ peer, missedRounds, counter: echo }, ...others].slice(
      0,
      PEER_REPORTS.max,
    );
    this.#updateUnstable(now);
  }

  /**
   * Sets or clears `UNSTABLE`. The thresholds for the two are far apart, so that a borderline host
   * doesn't flap.
   */
  #updateUnstable(now: MonotonicMs): void {
    const peerMisses = this.#peerReports.map(({ missedRounds }) => missedRounds);
    if (isUnstable(this.#self)) {
      const hasRecovered = this.#countOwnMisses(() => true) <= Math.min(...peerMisses);
      if (hasRecovered) this.#self.setValues({ [UNSTABLE]: null }, now);
      return;
    }
    // A control that has turned out to be dead says nothing about our network.
    const ownMisses = this.#countOwnMisses(({ isLive }) => isLive);
    if (ownMisses < EXCESS_MISSES + 2 * typicalMissedRounds(peerMisses)) return;
    if (ownMisses < OWN_MISS_SHARE_MIN * this.#rounds.filter(isUnexplainedMiss).length) return;
    this.#self.setValues({ [UNSTABLE]: '' }, now);
    this.#announceRoundsLeft = ANNOUNCE_ROUNDS;
  }

  /**
   * Counts the missed rounds after which a control was silent too. Only stable controls that pass
   * `isRelevant` count.
   */
  #countOwnMisses(isRelevant: (control: Member) => boolean): number {
    const isConfirmedBy = ({ silentControls }: Round): boolean =>
      silentControls.some((control) => !isUnstable(control) && isRelevant(control));
    const rounds = this.#rounds;
    // The controls for round i are in round i - 1, and round 0 is still waiting for answers.
    return rounds.filter(
      (round, i) => i > 1 && isUnexplainedMiss(round) && isConfirmedBy(rounds[i - 1]!),
    ).length;
  }
}

export function isUnstable({ values }: { readonly values: Values }): boolean {
  return values.get(UNSTABLE) !== undefined;
}

/**
 * Returns our number of missed rounds, scaled up to a full history of `ROUND_HISTORY.max` rounds.
 * The report is empty if we have too few rounds. Without scaling, a restarted agent would report
 * few misses on a lossy network, and its peers would conclude that they are unstable.
 */
function reportOn(rounds: readonly Round[]): MissedRoundsReport {
  if (rounds.length < ROUND_HISTORY.min) return {};
  return { missedRounds: Math.floor((countMissed(rounds) * ROUND_HISTORY.max) / rounds.length) };
}

/**
 * Whether the round was missed although its peer isn't unstable. Our report and our own misses must
 * both use this test. If only the reports left out pushes to unstable hosts, a healthy host would
 * count more misses than its peers report, and look worse than them.
 */
function isUnexplainedMiss({ isMissed, peer }: Round): boolean {
  return isMissed && !(peer !== undefined && isUnstable(peer));
}

/**
 * Counts the unexplained misses, and caps the worst peer's count at the second worst's. Suppose A,
 * B and C are the only hosts, and A loses packets. Without the cap, B and C would report all their
 * missed pushes to A, so A would think that the network is bad for everybody.
 */
function countMissed(rounds: readonly Round[]): number {
  const missed = rounds.filter(isUnexplainedMiss);
  const byPeer = new Map<Member, number>();
  for (const { peer } of missed) {
    if (peer !== undefined) byPeer.set(peer, (byPeer.get(peer) ?? 0) + 1);
  }
  const [worst = 0, nextWorst = 0] = [...byPeer.values()].sort((a, b) => b - a);
  return missed.length - worst + nextWorst;
}

/**
 * Returns the median of our peers' reports, or more if the newest reports are higher. When packet
 * loss suddenly hits everybody, most reports predate it, and the median alone would make us seem
 * worse than our peers. We cap the newest reports at `EXCESS_MISSES`. Otherwise two hosts behind
 * one bad uplink would each take the other's report as typical.
 */
function typicalMissedRounds(newestFirst: readonly number[]): number {
  const median = newestFirst.toSorted((a, b) => a - b)[Math.floor(newestFirst.length / 2)]!;
  const newest = Math.max(...newestFirst.slice(0, PEER_REPORTS.newest));
  return Math.max(median, Math.min(newest, EXCESS_MISSES));
}
