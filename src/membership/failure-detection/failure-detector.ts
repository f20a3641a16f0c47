// Decides which members are suspect. A member is *live* unless it is suspect or has *departed*
// (said goodbye). A *doubt* is a flag in our gossip that asks peers to probe a member.
//
// Suppose only the link between hosts A and B is broken. If A trusted its own timeouts, it would
// suspect a healthy host. If A could also accuse B, as in the SWIM protocol, the whole cluster
// would flap until B refuted the rumor. So agents share doubts, but not verdicts:
//
// 1. A probes B when a gossip push goes unanswered, or when B's heartbeat counter is unusually old.
//    A *probe* is one packet. If it times out, that is a *miss*, and A sends the next.
// 2. After two misses, A tells a few peers that it doubts B. They probe B too, and if they miss
//    twice, they pass the doubt on. If B answers any of them, that agent *vouches* for B, which
//    ends the doubt for all (vouches.ts). Otherwise, everyone is soon probing.
// 3. Each agent suspects B once its own measure of B's silence, phi (phi.ts), has reached 8. That
//    takes at least five misses, usually six, and more on a lossy network.
// 4. Hosts rarely fail alone, so after each suspicion we send *follow-up* probes to a few other
//    members. If those fail too, the probes multiply and back up. A *roll call*, in which agents
//    pool their lists of who has answered, then replaces the probes (roll-call.ts). Whoever is
//    absent from it becomes suspect, whatever its phi.
//
// B has nothing to refute. It is live again once it answers us or turns up in a roll call. A peer's
// vouch counts too, and so does a peer's report of a heartbeat from after our suspicion.

import { asMonotonic, COUNTER_TICK_MS, type MonotonicMs } from '../../base/pure/monotonic.ts';
import type { Random } from '../../base/pure/random.ts';
import type { LocalMember } from '../list/local-member.ts';
import { type Member, MISSES_BEFORE_DOUBT } from '../list/member.ts';
import type { MemberList } from '../list/member-list.ts';
import type { MemberSet } from '../list/member-tables.ts';
import {
  NOT_PROBED,
  type ProbeRecord,
  type ProbeState,
  type SuspicionEvidence,
} from '../list/probe-record.ts';
import type { DigestItem, GossipStep } from '../messages.ts';
import type { MembershipOptions } from '../options.ts';
import { type DigestSender, FAN_OUT } from '../spreading/push-counters.ts';
import { TRIES_PER_ABSENT } from './attendance.ts';
import { PHI_PROBE, PHI_SUSPECT, Phi } from './phi.ts';
import { ProbeTimeouts } from './probe-timeouts.ts';
import { RollCall } from './roll-call.ts';

/** However high phi is, we wait for this many misses, so that our peers can probe too. */
const MISSES_BEFORE_SUSPICION = 2 * MISSES_BEFORE_DOUBT + 1;
/** On a clean network, a dead member is suspect after six misses, or sometimes seven. */
const USUAL_MISSES_MAX = 7;
/**
 * How many members we probe at once. A packet to a dead host on our own subnet sits in the socket's
 * send buffer for three seconds while the kernel waits for ARP. If a rack failed and we probed all
 * of it at once, the buffer would fill up and hold back our packets to the hosts that are alive.
 */
const CONCURRENT_PROBES_MAX = 6;
/** If more probes than this are queued, a roll call is quicker and cheaper. */
const QUEUED_PROBES_MAX = 8;
const OLD_COUNTER_PROBES_PER_ROUND = 2;
/** How many more members we probe after one has become suspect or come back. */
export const FOLLOW_UP_PROBES = 4;
/** A timer that fires this late means that our process was paused. */
const PAUSE_THRESHOLD_MS = 250;

/** What a peer has told us about a member. */
interface PeerReport {
  readonly reporter: Member;
  readonly member: Member;
  readonly item: DigestItem;
  /** Whether the reported counter was higher than ours. */
  readonly isNewer: boolean;
  /** Whether the peer says that the member has answered somebody. */
  readonly isVouch: boolean;
}

export class FailureDetector {
  readonly rollCall: RollCall;
  readonly #self: LocalMember;
  readonly #list: MemberList;
  readonly #digests: DigestSender;
  readonly #random: Random;
  readonly #onSuspicionEnd: (now: MonotonicMs) => void;
  readonly #phi = new Phi();
  readonly #probeTimeouts = new ProbeTimeouts(() => this.#list.timings);
  /** The members in each probe state, in the order in which they entered it. */
  readonly #byState: Record<Exclude<ProbeState, 'idle'>, MemberSet>;
  /** The members that `probeNamesakes` has queued, until they answer or miss a probe. */
  readonly #possiblyRestarted = new Set<Member>();
  #followUpCount = 0;
  /** When we started, or last woke from a pause. Earlier silence doesn't count. */
  #listeningSince: MonotonicMs;

  constructor(
    { self, list, random }: MembershipOptions,
    digests: DigestSender,
    onSuspicionEnd: (now: MonotonicMs) => void,
    now: MonotonicMs,
  ) {
    this.#self = self;
    this.#list = list;
    this.#digests = digests;
    this.#random = random;
    this.#onSuspicionEnd = onSuspicionEnd;
    // Half of the list may be queued when a partition heals, so `queued` needs a large set.
    this.#byState = { queued: list.newSet(), probing: new Set(), deferred: new Set() };
    this.#listeningSince = now;
    this.rollCall = new RollCall(self, list, random, {
      waveMs: () => this.#probeTimeouts.timeoutMs([]),
      onPresent: (member, since, at) => this.#observePresent(member, since, at),
      onAbsentBatch: (absent, at) => this.#observeAbsentBatch(absent, at),
      onEnd: (absent, at) => this.#observeRollCallEnd(absent, at),
    });
  }

  /** When the next probe times out, or the roll call sends its next calls. */
  get nextAt(): number {
    if (this.rollCall.isRunning) return this.rollCall.nextAt;
    return Math.min(...Array.from(this.#inState('probing'), ({ probe }) => probe.timeoutAt));
  }

  get canStartProbe(): boolean {
    const hasWork = this.#inState('queued').size > 0 || this.#inState('deferred').size > 0;
    return (
      hasWork && this.#inState('probing').size < CONCURRENT_PROBES_MAX && !this.rollCall.isRunning
    );
  }

  get isFollowingUp(): boolean {
    return this.#followUpCount > 0;
  }

  isWaitingFor(member: Member): boolean {
    return isBeingProbed(member) || this.rollCall.isRunning;
  }

  get typicalRoundTripMs(): number {
    return this.#probeTimeouts.typicalMs;
  }

  phiOf(member: Member, now: MonotonicMs): number {
    const { suspicion, misses } = member.probe;
    const phiOfMisses = this.#phi.ofMisses(suspicion?.evidence.missedProbes ?? misses);
    const phi = this.#phi.ofAge(this.#silenceMs(member, now)) + phiOfMisses;
    // A suspect's phi stays at the threshold or above, even if the estimates change. Only a sign of
    // life ends a suspicion.
    return suspicion === null ? phi : Math.max(phi, PHI_SUSPECT);
  }

  /**
   * Records how late our timer is, and restarts the measurement of silence if we were paused.
   *
   * We must not blame the others for the time in which we weren't listening. Missed probes still
   * count, or an agent that keeps stalling would never notice a crash. That is safe because we read
   * the socket between two misses, so a live member's answer gets through.
   */
  recordLateness(lateMs: number, now: MonotonicMs): void {
    if (lateMs >= 0) this.#probeTimeouts.recordLateness(lateMs);
    if (lateMs >= PAUSE_THRESHOLD_MS) this.#listeningSince = now;
  }

  /** Advances the roll call, handles probe timeouts, and starts waiting probes. */
  tick(step: GossipStep): void {
    this.rollCall.tick(step);
    // We normally check for a restart after a miss. But there are no misses during a roll call, and
    // we can't wait for its end, so we check now.
    if (this.rollCall.isRunning) {
      for (const member of this.#possiblyRestarted) this.#checkForRestart(member);
    }
    for (const member of this.#inState('probing')) {
      if (step.now >= member.probe.timeoutAt && !this.rollCall.isRunning) {
        this.#observeMiss(member, step);
      }
    }
    for (const state of ['queued', 'deferred'] as const) {
      for (const member of this.#inState(state)) {
        if (!this.canStartProbe) return;
        this.#digests.sendProbe(member, step);
        this.expectAnswer(member, step.now);
      }
    }
  }

  // From silence to suspicion.

  /**
   * Runs once per gossip round, with the `members` whose counters we push. Probes a few of them
   * whose counters are old, and sometimes a member that isn't live. Also samples the counters' ages
   * for phi.
   */
  onRound(members: readonly Member[], step: GossipStep): void {
    const live = members.filter((member) => member.isLive && !isBeingProbed(member));
    const stale = live.filter((member) => this.phiOf(member, step.now) >= PHI_PROBE);
    for (const member of stale.slice(0, OLD_COUNTER_PROBES_PER_ROUND)) this.queueProbe(member);
    for (const member of live) this.#phi.sampleAge(this.#silenceMs(member, step.now));

    // Suspects get no regular pushes, so the sides of a partition might never meet again. We
    // therefore probe each suspect about as often as we would push to it if it were live.
    const notLiveShare = this.#list.notLive.size / Math.max(1, this.#list.size);
    if (notLiveShare > 0 && this.#random.chance(notLiveShare)) this.#probeNotLive(1, step);
  }

  /** Starts a probe timeout for a push or probe just sent, unless one is running. */
  expectAnswer(member: Member, now: MonotonicMs): void {
    if (isBeingProbed(member)) return;
    this.#updateProbe(member, { state: 'probing', firstSentAt: now });
    this.#startTimeout(member, now);
  }

  /** Queues a probe, unless one is running or the member has departed. */
  queueProbe(member: Member): void {
    if (!isBeingProbed(member) && member.departed === null) {
      this.#updateProbe(member, { state: 'queued' });
    }
  }

  /**
   * Probes a member once the queue is empty. Such probes don't count toward `QUEUED_PROBES_MAX`, so
   * meeting many new members doesn't start a roll call.
   */
  deferProbe(member: Member): void {
    if (member.probe.state === 'idle') this.#updateProbe(member, { state: 'deferred' });
  }

  /**
   * Probes a new member's *namesakes*, the other processes with its name. Either the host has
   * restarted at another address, or two hosts share a name. If the older process misses one probe,
   * we assume a restart, long before we would suspect that process.
   *
   * We don't probe the new process, which is busy starting. If all hosts probed it at once, it
   * might answer so late that it would be suspected.
   */
  probeNamesakes({ info }: Member): void {
    const namesakes = this.#list.named(info.name).filter(({ isLive }) => isLive);
    if (namesakes.every((other) => other.info.address === info.address)) return;
    for (const member of namesakes) {
      if (!this.#isSilentSinceNamesakeBegan(member)) continue;
      this.queueProbe(member);
      this.#possiblyRestarted.add(member);
    }
  }

  /** Sets `seemsRestarted` if a newer process with the same name has apparently taken over. */
  #checkForRestart(member: Member): void {
    if (this.#list.named(member.info.name).includes(member)) {
      this.#updateProbe(member, { seemsRestarted: this.#isSilentSinceNamesakeBegan(member) });
    }
    this.#possiblyRestarted.delete(member);
  }

  /** Whether another process with this name began after the member's last known heartbeat. */
  #isSilentSinceNamesakeBegan({ info, sentAtByAge }: Member): boolean {
    return this.#list.named(info.name).some(({ beganAt }) => beganAt > sentAtByAge);
  }

  #startTimeout(member: Member, now: MonotonicMs): void {
    const timeoutMs = this.#probeTimeouts.timeoutMs(member.roundTrips, member.isDoubted);
    this.#updateProbe(member, { sentAt: now, timeoutAt: asMonotonic(now + timeoutMs) });
    this.#self.stats.count('probes');
  }

  /** Counts a miss. If the member is still live, suspects it or probes it again. */
  #observeMiss(member: Member, step: GossipStep): void {
    this.#self.stats.count('missed_probes');
    const isListed = this.#list.get(member.incarnation) === member;
    if (!isListed || !member.isLive) return this.#stopProbing(member);

    const misses = member.probe.misses + 1;
    this.#updateProbe(member, { misses });
    this.#checkForRestart(member);
    if (misses === MISSES_BEFORE_DOUBT) this.#beginDoubt(member, step.now);

    if (misses >= MISSES_BEFORE_SUSPICION && this.phiOf(member, step.now) >= PHI_SUSPECT) {
      this.#beginSuspicion(member, 'missed-probes', step.now);
      // Follow-ups for earlier suspicions count toward this one too, unless they have had a miss.
      this.#startFollowUps(FOLLOW_UP_PROBES - this.#followUpCountWithoutMiss);
      this.#announceOrStartRollCall(member, step.now);
    } else {
      if (shouldRepeatDoubt(misses)) this.#digests.announce(member);
      this.#digests.sendProbe(member, step);
      this.#startTimeout(member, step.now);
    }
  }

  #beginDoubt(member: Member, now: MonotonicMs): void {
    this.#updateProbe(member, { answersDirectly: false });
    // After a failed follow-up we probe more members, but not as follow-ups. Otherwise, with many
    // broken links, there would always be a follow-up running. head-count.ts waits for follow-ups,
    // so it would never report that we are in the majority.
    if (member.probe.isFollowUp) {
      for (const peer of this.#list.randomPeers(FOLLOW_UP_PROBES, this.#random)) {
        this.queueProbe(peer);
      }
    }
    this.#announceOrStartRollCall(member, now);
  }

  #beginSuspicion(member: Member, cause: SuspicionEvidence['cause'], now: MonotonicMs): void {
    const evidence = {
      cause,
      missedProbes: member.probe.misses,
      phi: Math.round(10 * this.phiOf(member, now)) / 10,
      silentMs: Math.round(this.#silenceMs(member, now)),
      doubtedBy: member.probe.doubters.map(({ name }) => name),
    };
    this.#stopProbing(member);
    this.#updateProbe(member, { suspicion: { since: now, evidence } });
  }

  /**
   * Tells our peers of the member's state, unless a roll call is running. Starts one if probes have
   * backed up.
   */
  #announceOrStartRollCall(member: Member, now: MonotonicMs): void {
    if (this.#inState('queued').size > QUEUED_PROBES_MAX) this.rollCall.start(now);
    if (!this.rollCall.isRunning) this.#digests.announce(member);
  }

  /**
   * Probes up to `count` random members as follow-ups. Until those finish, head-count.ts won't
   * report that we reach most hosts.
   */
  #startFollowUps(count: number): void {
    // Queued and running probes become follow-ups too. If a partition splits the hosts evenly, the
    // result of a single probe may decide whether we are in the majority.
    const peers = this.#list.randomPeers(count, this.#random);
    for (const member of [...this.#inState('probing'), ...this.#inState('queued'), ...peers]) {
      if (!member.isLive) continue;
      this.#updateProbe(member, { isFollowUp: true });
      this.queueProbe(member);
    }
  }

  get #followUpCountWithoutMiss(): number {
    const running = Array.from(this.#inState('probing'), ({ probe }) => probe);
    const missed = running.filter(({ isFollowUp, misses }) => isFollowUp && misses > 0);
    return this.#followUpCount - missed.length;
  }

  // What we hear from the member and its peers, and the way back to live.

  /** Handles an answer to a packet that we sent at `askedAt`. */
  observeAnswer(member: Member, askedAt: MonotonicMs, step: GossipStep): void {
    const { probe } = member;
    // We only time the first of several answers. A host that wakes from a stall answers all of our
    // probes at once, so that one stall would fill all of its round-trip samples.
    if (this.isWaitingFor(member) || probe.answersDirectly !== true) {
      // `askedAt` is only accurate to 10 ms, far longer than a round trip on a LAN. If this answers
      // our latest probe, we use that probe's exact time.
      const sentAt = probe.sentAt < askedAt + COUNTER_TICK_MS ? probe.sentAt : askedAt;
      this.#probeTimeouts.recordRoundTrip(
        member,
        Math.max(0, step.now - Math.max(sentAt, askedAt)),
      );
    }
    // If this answers our first probe, it was late rather than lost, so we cancel the misses. If
    // phi counted them as packet loss, we would be slow to suspect anybody after a busy spell.
    const misses = askedAt <= probe.firstSentAt ? 0 : probe.misses;
    this.#updateProbe(member, { answersDirectly: true, misses });
    this.#digests.vouches.observeAnswer(member, step.now);
    this.#observeSignOfLife(member, step);
  }

  /** Handles a packet from the member that isn't an answer. */
  observePacket(member: Member): void {
    // A suspect that sends us something may still be unable to receive. If any packet ended the
    // suspicion, such a host would flap or never be suspected. So we probe it instead.
    if (member.suspectSince !== null || member.isReplaced) this.queueProbe(member);
  }

  observeReport(report: PeerReport, step: GossipStep): void {
    const { reporter, member, item } = report;
    // Ignore what a member says about itself, and all reports from suspects. Otherwise, if hosts A
    // and B could send to us but not receive from us, each would keep reporting the other as alive.
    if (member === reporter || reporter.suspectSince !== null) return;
    if (item.isDoubted) this.#observePeerDoubt(report, step.now);
    else if (report.isVouch) this.#observeVouch(report, step);
    else this.#observePeerHeartbeat(report, step);
  }

  /**
   * Treats a recent vouch as a sign of life, and an old one as a mere heartbeat. Unlike a
   * heartbeat, the vouched-for answer may predate our own probes, because the doubt took time to
   * reach us.
   */
  #observeVouch(report: PeerReport, step: GossipStep): void {
    const { reporter, member } = report;
    const answeredAt = heartbeatSentAt(report, step.now);
    const isAccepted = this.#digests.vouches.accept(member, answeredAt, reporter, step.now);
    if (isAccepted) this.#observeSignOfLife(member, step);
    else this.#observePeerHeartbeat(report, step);
  }

  /** Probes a live member that a peer doubts, unless we can vouch for it right away. */
  #observePeerDoubt({ reporter, member }: PeerReport, now: MonotonicMs): void {
    const { vouches } = this.#digests;
    if (!member.isLive || vouches.tryVouch(member, reporter.info.address, now)) return;
    const { doubters, sharesPeerDoubt } = member.probe;
    this.queueProbe(member);
    vouches.recordDoubt(member, [reporter.info.address], now);
    // Normally we only doubt a member after two misses of our own. We adopt the doubt at once if we
    // lack the member's values (such as tags), or have had no heartbeat from it since we started or
    // woke up. Such a member may have died long ago. If we gossiped it without a doubt, a new agent
    // would list it as live.
    const isUnconfirmed =
      member.sentAtByCounter < this.#listeningSince || member.values.version === 0;
    this.#updateProbe(member, {
      doubters: [...new Set([...doubters, reporter.info])].slice(0, FAN_OUT),
      sharesPeerDoubt: sharesPeerDoubt || isUnconfirmed,
    });
  }

  /** Treats a heartbeat that a peer reports as a sign of life, if it is recent enough. */
  #observePeerHeartbeat(report: PeerReport, step: GossipStep): void {
    const { member, isNewer } = report;
    const sentAt = heartbeatSentAt(report, step.now);
    if (member.suspectSince === null) {
      // To end our probes, the heartbeat has to be from after the first probe.
      if (isBeingProbed(member) && sentAt >= member.probe.firstSentAt) {
        this.#observeSignOfLife(member, step);
      }
      return;
    }
    // To clear a suspect, the heartbeat has to be from after the suspicion. It must also be from
    // after our last roll call, which our peers may finish `skewMs` later. Until they finish, they
    // still gossip the absent members without a doubt.
    const cutoffAt = Math.max(member.suspectSince, this.rollCall.endedAt + this.rollCall.skewMs);
    if (sentAt > cutoffAt) this.#observeSignOfLife(member, step);
    else if (isNewer) this.queueProbe(member);
  }

  /** Stops probing a member that has proved alive, and ends our suspicion of it, if any. */
  #observeSignOfLife(member: Member, step: GossipStep): void {
    const { state, suspicion, firstSentAt, misses } = member.probe;
    this.#stopProbing(member);
    if (suspicion !== null) {
      this.#endSuspicion(member, step.now);
      // Probe more suspects, because a partition may have healed.
      this.#probeNotLive(FOLLOW_UP_PROBES, step);
      this.#announceOrStartRollCall(member, step.now);
    } else if (state === 'probing') {
      // The misses were packet loss, unless we were paused ourselves.
      if (firstSentAt >= this.#listeningSince) this.#phi.sampleLoss(misses);
    }
  }

  #endSuspicion(member: Member, now: MonotonicMs): void {
    this.#stopProbing(member);
    this.#updateProbe(member, { suspicion: null });
    this.#onSuspicionEnd(now);
  }

  #probeNotLive(count: number, step: GossipStep): void {
    for (const member of this.#list.notLive.next(count)) {
      if (this.#mayNotFindUsAfterRestart(member)) this.#digests.sendProbeWithItem(member, step);
      else this.queueProbe(member);
    }
  }

  /**
   * Whether this is a departed member that might not find us after a restart.
   *
   * A gossip-only agent (one that never has a lease) saves no addresses, and nobody saves its
   * address. So if either of us is gossip-only and the seed hosts (`--join`) are down, only our
   * probes can find the restarted agent. If an operator has removed a running member by mistake,
   * these probes also let that member know.
   */
  #mayNotFindUsAfterRestart({ departed, info }: Member): boolean {
    if (info.meta.isGossipOnly) return departed !== null;
    return departed === 'stopped' && this.#self.info.meta.isGossipOnly;
  }

  // The results of a roll call. We don't announce them, because our peers take part too.

  #observePresent(member: Member, rollBeganAt: number, now: MonotonicMs): void {
    if (member.suspectSince === null) {
      this.#stopProbing(member);
    } else if (member.suspectSince <= Math.max(rollBeganAt, this.rollCall.endedAt)) {
      // The member answered after we suspected it, or the suspicion dates from the last roll call.
      this.#endSuspicion(member, now);
    } else {
      // Our suspicion may be newer than the member's answer, so we check again.
      this.queueProbe(member);
    }
  }

  #observeAbsentBatch(absent: readonly Member[], now: MonotonicMs): void {
    for (const member of absent) if (member.isLive) this.#beginSuspicion(member, 'roll-call', now);
    // More suspects will follow. While follow-ups are running, head-count.ts doesn't report that we
    // reach most hosts, so load balancers don't act on a partial result.
    this.#startFollowUps(FOLLOW_UP_PROBES - this.#followUpCountWithoutMiss);
  }

  #observeRollCallEnd(absent: readonly Member[], now: MonotonicMs): void {
    const hasNewSuspects = absent.some(({ isLive }) => isLive);
    for (const member of absent) {
      if (member.isLive) this.#beginSuspicion(member, 'roll-call', now);
      else this.#stopProbing(member);
    }
    // Drop the queued probes of the members that were present. Our peers only doubted those members
    // because the roll call's results hadn't reached every peer yet.
    for (const member of this.#inState('queued')) if (member.isLive) this.#stopProbing(member);
    // Check that we still reach the others. We may have been cut off after a majority had already
    // answered.
    if (hasNewSuspects) this.#startFollowUps(FOLLOW_UP_PROBES);
    // Each agent retries a random share of the absent members, so that each absent member gets
    // about `TRIES_PER_ABSENT` more probes in total.
    const retryChance = TRIES_PER_ABSENT / (1 + this.#list.liveCount);
    for (const member of absent) {
      if (this.#random.chance(retryChance)) this.deferProbe(member);
    }
  }

  // Bookkeeping.

  #inState(state: Exclude<ProbeState, 'idle'>): Omit<MemberSet, 'add' | 'delete'> {
    return this.#byState[state];
  }

  /** Changes a member's probe record, and updates our indexes. */
  #updateProbe(member: Member, changes: Partial<ProbeRecord>): void {
    const before = member.probe;
    member.probe = { ...before, ...changes };
    const { state, isFollowUp, suspicion, seemsRestarted } = member.probe;
    if (state !== before.state && before.state !== 'idle') {
      this.#byState[before.state].delete(member);
    }
    if (state !== 'idle') this.#byState[state].add(member);
    this.#followUpCount += Number(isFollowUp) - Number(before.isFollowUp);
    if (suspicion !== before.suspicion || seemsRestarted !== before.seemsRestarted) {
      this.#list.markChanged(member);
    }
  }

  /** Resets the member's probes. A live member stays live, and a suspect stays suspect. */
  #stopProbing(member: Member): void {
    if (member.probe === NOT_PROBED) return;
    const { suspicion, answersDirectly } = member.probe;
    this.#possiblyRestarted.delete(member);
    this.#updateProbe(member, { ...NOT_PROBED, suspicion, answersDirectly });
  }

  /**
   * Returns the time since the member's last heartbeat or `#listeningSince`, whichever is later.
   */
  #silenceMs(member: Member, now: MonotonicMs): number {
    return now - Math.max(member.sentAtByAge, this.#listeningSince);
  }
}

/**
 * Whether to tell more peers of our doubt. If a member still isn't suspect after the usual number
 * of misses, the network is lossy. The first three peers may then have missed our doubt, so nobody
 * would vouch.
 */
function shouldRepeatDoubt(misses: number): boolean {
  return misses > USUAL_MISSES_MAX && misses % MISSES_BEFORE_DOUBT === 0;
}

function isBeingProbed({ probe }: Member): boolean {
  return probe.state === 'probing';
}

/**
 * Returns when a reported heartbeat was sent. We take the earlier of two estimates, so that neither
 * a delayed packet nor an old counter passes for a sign of life.
 */
function heartbeatSentAt({ member, item }: PeerReport, now: MonotonicMs): number {
  return Math.min(member.sentAtByCounter, now - item.ageMs);
}
