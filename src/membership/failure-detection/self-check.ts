// Finds out whether this host's own network is much worse than its peers'.
//
// Suppose host A loses 80 % of its packets, or its link goes down every few seconds. Some of its
// answers still get through, so its peers either list it as live or see it flap. Each peer contacts
// A too rarely to judge it. A sees all of its own losses, so A decides.
//
// 1. A gossip round whose push gets no answer is *missed*. That may be the fault of the peer or of
//    the link to it, so the next round also probes two *controls*: the peers that have answered
//    most recently. If one of those doesn't answer either, we count an *own miss*.
// 2. Answers report how many rounds their sender has missed. If our own misses far exceed that, we
//    gossip that we are *unstable*. If the network is equally bad for everybody, nobody is
//    unstable.
//
// Only load balancers and operators act on this. An unstable member is probed and suspected like
// any other, and keeps its lease and its locks.

import type { MonotonicMs } from '../../base/pure/monotonic.ts';
import type { LocalMember } from '../list/local-member.ts';
import type { Member } from '../list/member.ts';
import { type Answer, type GossipStep, LIST_LIMITS } from '../messages.ts';
import type { DigestSender } from '../spreading/push-counters.ts';
import type { Values } from '../values/values.ts';

/** The key of the value that a process sets while its own network is bad. */
export const UNSTABLE = 'unstable';

/** How many rounds we remember, and how many we need before we report our misses to peers. */
const ROUNDS = { max: LIST_LIMITS.missedRoundsMax, min: 16 };
/** We are unstable if own misses >= EXCESS_MISSES + 2 * a typical peer's missed rounds. */
const EXCESS_MISSES = 6;
/**
 * We are only unstable if at least this share of our missed rounds are own misses. A broken link
 * makes us probe controls so often that even slight loss would add up to `EXCESS_MISSES`.
 */
const OWN_SHARE_MIN = 1 / 2;
/**
 * After this many rounds without any answer, we stop counting misses, so that a single outage can't
 * make us unstable.
 */
const SILENT_ROUNDS_MAX = 4;
/**
 * How many controls we probe. These probes bypass the rate limit (spreading/budget.ts, R14 in
 * quorum/RULES.md), because a lossy host has already used it up.
 */
const CONTROL_COUNT = 2;
/** How many peers' reports we keep, and how many of them `typicalMissedRounds` treats as new. */
const PEER_REPORTS = { max: 8, newest: 3 };
/** For this many rounds after becoming unstable, we tell everybody who probes us. */
const ANNOUNCE_ROUNDS = 20;

type Report = Pick<Answer, 'missedRounds'>;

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
   * The stable peers that answered last, newest first. One is a spare, in case another misses a
   * push.
   */
  #controls: readonly Member[] = [];
  /** What our peers have said about their own rounds, newest first. */
  #peerReports: readonly PeerReport[] = [];
  #report: Report = {};
  #silentRounds = 0;
  #announceRoundsLeft = 0;

  constructor(self: LocalMember, digests: DigestSender) {
    this.#self = self;
    this.#digests = digests;
  }

  /** The count of missed rounds that we include in our answers. */
  get report(): Report {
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
    // The rounds of a long outage are recorded as not missed, so that older rounds still expire.
    const isCounted = this.#silentRounds <= SILENT_ROUNDS_MAX;
    const controls = isCounted ? this.#nextControls() : [];
    for (const control of controls) {
      if (control !== peer) this.#digests.sendProbe(control, step);
    }

    const counter = this.#self.counterAt(step.now);
    const past = this.#rounds.slice(0, ROUNDS.max);
    this.#rounds = [{ counter, peer, isMissed: isCounted, silentControls: controls }, ...past];
    this.#report = reportOn(past);
  }

  #nextControls(): readonly Member[] {
    const [last] = this.#rounds;
    if (last === undefined) return [];
    this.#dropSilentControls(last);
    if (!isUnexplainedMiss(last)) return [];
    return this.#controls.filter((control) => control !== last.peer).slice(0, CONTROL_COUNT);
  }

  /**
   * Drops the controls that didn't answer, since they may be dead. If nobody answered, we keep
   * them.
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
    if (ownMisses < OWN_SHARE_MIN * this.#rounds.filter(isUnexplainedMiss).length) return;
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
 * Returns our missed rounds, scaled up to `ROUNDS.max`, or nothing if we have too few rounds.
 * Without scaling, a restarted agent would report few misses on a lossy network, and its peers
 * would conclude that they are unstable.
 */
function reportOn(rounds: readonly Round[]): Report {
  if (rounds.length < ROUNDS.min) return {};
  return { missedRounds: Math.floor((countMissed(rounds) * ROUNDS.max) / rounds.length) };
}

/**
 * Whether the round was missed although its peer isn't unstable. Our report and our own misses must
 * both use this test. Otherwise, an unstable zone would make healthy hosts look worse than their
 * peers.
 */
function isUnexplainedMiss({ isMissed, peer }: Round): boolean {
  return isMissed && !(peer !== undefined && isUnstable(peer));
}

/**
 * Counts the unexplained misses, and caps the worst peer's count at the second worst's. Otherwise
 * one sick host among three would make both of its peers report many misses, and wouldn't stand
 * out.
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
 * Returns the median of our peers' reports, or more if the newest reports are higher. When loss
 * hits everybody, most reports predate it, and the median alone would make us seem worse than our
 * peers. We cap the newest at `EXCESS_MISSES`, or the hosts behind one bad uplink would excuse each
 * other.
 */
function typicalMissedRounds(newestFirst: readonly number[]): number {
  const median = newestFirst.toSorted((a, b) => a - b)[Math.floor(newestFirst.length / 2)]!;
  const newest = Math.max(...newestFirst.slice(0, PEER_REPORTS.newest));
  return Math.max(median, Math.min(newest, EXCESS_MISSES));
}
