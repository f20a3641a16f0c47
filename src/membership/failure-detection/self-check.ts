// Finds out whether this host's own network is much worse than its peers'.
//
// Host A loses 80 % of its packets, or its link goes down every few seconds. Some of its answers
// always get through, so its peers keep it, or drop it again and again. Each of them only meets it
// now and then, so they would never agree. A sees all of its own losses, so A decides.
//
// 1. A round whose push gets no answer is **missed**. That may be the fault of the peer, or of the
//    link to its site, so the next round also probes two **controls**: the peers that have answered
//    most recently. If one of those doesn't answer either, the miss is our own.
// 2. Every answer says how many rounds its sender has missed. If our own misses far exceed that, we
//    gossip that we are **unstable**. A network that is bad for all therefore blames nobody.
//
// Only balancers and operators act on this. An unstable member is probed and suspected like any
// other, and keeps its lease and its locks.

import type { MonotonicMs } from '../../base/pure/monotonic.ts';
import type { LocalMember } from '../list/local-member.ts';
import type { Member } from '../list/member.ts';
import { type Answer, type GossipStep, LIST_LIMITS } from '../messages.ts';
import type { Digests } from '../spreading/push-counters.ts';
import type { Values } from '../values/values.ts';

/** The key of the value that a process sets while its own network is bad. */
export const UNSTABLE = 'unstable';

/** How many rounds we remember, and how many it takes before our peers can go by them. */
const ROUNDS = { max: LIST_LIMITS.missedRoundsMax, min: 16 };
/** We are unstable with this many own misses, plus twice the missed rounds of a typical peer. */
const EXCESS_MISSES = 6;
/**
 * And this share of our missed rounds must be our own. Behind a broken link we miss so many that
 * even slight loss would silence enough controls by chance.
 */
const OWN_SHARE_MIN = 1 / 2;
/** We stop counting after this many rounds without any answer, so one outage is never enough. */
const SILENT_ROUNDS_MAX = 4;
/** These probes are part of the round, since a lossy host has no budget left (R14). */
const CONTROLS = 2;
/** How many different peers we compare ourselves with. */
const PEERS = { max: 8, newest: 3 };
/** For this many rounds after we have become unstable, we tell everybody who probes us. */
const NEWS_ROUNDS = 20;

type Report = Pick<Answer, 'missedRounds'>;

interface Round {
  /** Our counter at the time. Answers echo it, so even a late one finds its round. */
  readonly counter: number;
  /** Undefined if nobody was left to push to. */
  readonly peer: Member | undefined;
  isMissed: boolean;
  silentControls: readonly Member[];
}

interface PeerReport {
  readonly peer: Member;
  readonly missedRounds: number;
  /** Our counter when we asked. A report expires along with our own rounds of that time. */
  readonly counter: number;
}

export class SelfCheck {
  readonly #self: LocalMember;
  readonly #digests: Digests;
  /** Newest first. The first is still waiting for its answers, so it doesn't count yet. */
  #rounds: readonly Round[] = [];
  /** The peers that have answered most recently, newest first. One is a spare. */
  #controls: readonly Member[] = [];
  /** What our peers have said about their own rounds, newest first. */
  #peerReports: readonly PeerReport[] = [];
  #report: Report = {};
  #silentRounds = 0;
  #newsRoundsLeft = 0;

  constructor(self: LocalMember, digests: Digests) {
    this.#self = self;
    this.#digests = digests;
  }

  /** What our answers say about our rounds. */
  get report(): Report {
    return this.#report;
  }

  /** We have only just become unstable. Most packets that say so are lost, so we repeat them. */
  get hasNews(): boolean {
    return this.#newsRoundsLeft > 0;
  }

  /** Call this along with the round's push to `peer`. */
  beginRound(peer: Member | undefined, step: GossipStep): void {
    if (this.hasNews) this.#newsRoundsLeft -= 1;
    this.#silentRounds += 1;
    // The rounds of a long outage are recorded as harmless, so that older ones still expire.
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
    return this.#controls.filter((control) => control !== last.peer).slice(0, CONTROLS);
  }

  /** A control may itself be dead or out of reach, so we only ask it again if nobody answers. */
  #dropSilentControls({ silentControls }: Round): void {
    const hasHeardAnybody = this.#silentRounds === 1;
    if (!hasHeardAnybody) return;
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
        ...this.#controls.filter((other) => other !== peer).slice(0, CONTROLS),
      ];
    }

    // We only decide on a fresh report. While we hear nobody, all may be as badly off as we are.
    if (missedRounds === undefined) return;
    const oldest = this.#rounds.at(-1)?.counter ?? 0;
    const others = this.#peerReports.filter(
      (other) => other.peer !== peer && other.counter >= oldest,
    );
    this.#peerReports = [{ peer, missedRounds, counter: echo }, ...others].slice(0, PEERS.max);
    this.#decide(now);
  }

  /** It's much harder to become unstable than to stay so, or a borderline host would flap. */
  #decide(now: MonotonicMs): void {
    const peerMisses = this.#peerReports.map(({ missedRounds }) => missedRounds);
    if (isUnstable(this.#self)) {
      const hasRecovered = this.#countOwnMisses(() => true) <= Math.min(...peerMisses);
      if (hasRecovered) this.#self.setValues({ [UNSTABLE]: null }, now);
      return;
    }
    // A control that has turned out to be dead says nothing about our network.
    const ownMisses = this.#countOwnMisses(({ isLive }) => isLive);
    if (ownMisses < EXCESS_MISSES + 2 * typicalOf(peerMisses)) return;
    if (ownMisses < OWN_SHARE_MIN * this.#rounds.filter(isUnexplainedMiss).length) return;
    this.#self.setValues({ [UNSTABLE]: '' }, now);
    this.#newsRoundsLeft = NEWS_ROUNDS;
  }

  /** The missed rounds after which a stable control that `counts` was silent too. */
  #countOwnMisses(counts: (control: Member) => boolean): number {
    const isConfirmedBy = ({ silentControls }: Round): boolean =>
      silentControls.some((control) => !isUnstable(control) && counts(control));
    const rounds = this.#rounds;
    return rounds.filter(
      (round, i) => i > 1 && isUnexplainedMiss(round) && isConfirmedBy(rounds[i - 1]!),
    ).length;
  }
}

export function isUnstable({ values }: { readonly values: Values }): boolean {
  return values.get(UNSTABLE) !== undefined;
}

/**
 * A young agent extrapolates, or says nothing. Otherwise a rolling restart on a lossy network would
 * make the hosts that have yet to restart look bad.
 */
function reportOn(rounds: readonly Round[]): Report {
  if (rounds.length < ROUNDS.min) return {};
  return { missedRounds: Math.floor((countMissed(rounds) * ROUNDS.max) / rounds.length) };
}

/**
 * An unstable peer explains a miss, even in hindsight. That goes for our report and our own misses
 * alike, or healthy hosts would look worse than their peers once a sick zone has been named.
 */
function isUnexplainedMiss({ isMissed, peer }: Round): boolean {
  return isMissed && !(peer !== undefined && isUnstable(peer));
}

/** The worst peer only counts like the next, or a sick host among three would make all look bad. */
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
 * The median of these reports. When loss hits everybody, most are from before it began, so the
 * newest can raise it. But only a little, or the hosts behind one uplink would excuse each other.
 */
function typicalOf(newestFirst: readonly number[]): number {
  const median = newestFirst.toSorted((a, b) => a - b)[Math.floor(newestFirst.length / 2)]!;
  const newest = Math.max(...newestFirst.slice(0, PEERS.newest));
  return Math.max(median, Math.min(newest, EXCESS_MISSES));
}
