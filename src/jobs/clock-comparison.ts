// Detects a wrong wall clock on this host, which could make a periodic job run in the wrong period.
// About once a minute, we ask three peers for their time. We call that a *round*, and each answer
// gives us one *comparison*.
//
// We use requests because we can measure their delay. A gossiped timestamp doesn't say how long it
// was on its way.
//
// The requests also test TCP, which a healthy cluster hardly uses. They reveal a firewall that only
// lets UDP through (see `unanswered`).

import type { AgentContext, Problem } from '../agent/context.ts';
import type { Clock } from '../agent/driver-interfaces.ts';
import { memberIdSchema, type PeerChannel } from '../agent/peers/channels.ts';
import { answered, type PeerMessages } from '../agent/peers/peer-messages.ts';
import { peersOf } from '../agent/peers/peers.ts';
import { finite, object } from '../base/schema.ts';
import type { MemberView } from '../quorum/index.ts';

declare module '../agent/problems/problem-codes.ts' {
  interface ProblemCodesByLayer {
    jobs: 'clock-wrong' | 'job-failed' | 'job-overdue';
  }
}

export const CLOCK_CHANNEL = {
  name: 'clock',
  request: object({ by: memberIdSchema }),
  answer: object({ by: memberIdSchema, timeMs: finite }),
} satisfies PeerChannel;

const ROUND_INTERVAL_MS = 55_000;
/** The minimum time between the start of a round and an extra round that `compare` starts. */
const ROUND_GAP_MS_MIN = 1000;
const PEERS_PER_ROUND = 3;
/** How long a comparison stays valid, which is about three rounds. */
const COMPARISON_TTL_MS = 3 * 60_000;
/** How many comparisons we want before we judge our clock. A single peer could itself be wrong. */
const COMPARISONS_MIN = 2;
const REQUEST_TIMEOUT_MS = 3000;
/**
 * We report a problem if our clock is off by more than this. We also ignore an answer that takes
 * this long, because its delay would distort the comparison.
 */
const CLOCK_SKEW_MS_MAX = 2000;

/** How far another host's clock is ahead of ours. */
export interface ComparedClock {
  readonly name: string;
  readonly aheadMs: number;
}

interface Dependencies extends Pick<AgentContext, 'view'> {
  readonly messages: Pick<PeerMessages, 'request' | 'respond'>;
  readonly clock: Pick<Clock, 'nowMs' | 'wallClockMs'>;
}

export class ClockComparison {
  /** The names of the peers that didn't answer our last request, oldest failure first. */
  readonly unanswered = new Set<string>();
  readonly #deps: Dependencies;
  /**
   * Each peer's wall clock minus our monotonic clock, by peer name. These offsets don't depend on
   * our wall clock, so if it jumps, we notice without asking the peers again.
   */
  readonly #offsets = new Map<string, { readonly offsetMs: number; readonly atMs: number }>();
  #lastRoundAtMs = Number.NEGATIVE_INFINITY;
  #lastAskedName: string | null = null;

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
    const { messages, view } = dependencies;
    messages.respond(CLOCK_CHANNEL, (_, reply) =>
      reply(answered({ by: view().id, timeMs: this.#wallClockMs() })),
    );
  }

  /**
   * Retries the peers that didn't answer. Starts a round if one is due or we lack comparisons. Call
   * this every few seconds.
   */
  poll(): void {
    const nowMs = this.#deps.clock.nowMs();
    const peers = peersOf(this.#deps);
    const byName = new Map(peers.map((peer) => [peer.name, peer]));
    for (const name of this.unanswered) if (!byName.has(name)) this.unanswered.delete(name);
    for (const [name, { atMs }] of this.#offsets) {
      if (nowMs - atMs >= COMPARISON_TTL_MS) this.#offsets.delete(name);
    }

    const retried = [...this.unanswered].slice(0, PEERS_PER_ROUND).map((name) => byName.get(name)!);
    for (const peer of retried) this.#requestTime(peer);
    if (
      nowMs - this.#lastRoundAtMs >= ROUND_INTERVAL_MS ||
      this.#lacksComparisons(peers, PEERS_PER_ROUND)
    ) {
      this.#startRound(peers);
    }
  }

  /**
   * Checks our clock against those of recently asked peers. Returns:
   *
   * - one of the differing clocks, if most differ from ours by more than `toleranceMs`;
   * - `unknown` if we have too few comparisons, in which case we ask for more;
   * - null if our clock seems right, or there is no peer to compare it with.
   */
  compare(toleranceMs: number): ComparedClock | 'unknown' | null {
    const peers = peersOf(this.#deps);
    if (!this.#lacksComparisons(peers, COMPARISONS_MIN)) return this.#differingClock(toleranceMs);
    if (this.#deps.clock.nowMs() - this.#lastRoundAtMs > ROUND_GAP_MS_MIN) this.#startRound(peers);
    return 'unknown';
  }

  /** Returns the problem `clock-wrong` if our clock differs from most of those that we compared. */
  problems(): readonly Problem[] {
    const neededCount = Math.min(COMPARISONS_MIN, peersOf(this.#deps).length);
    if (this.#recentComparisons().length < neededCount) return [];
    const differingClock = this.#differingClock(CLOCK_SKEW_MS_MAX);
    if (differingClock === null) return [];
    const { name, aheadMs } = differingClock;
    const seconds = Math.round(Math.abs(aheadMs) / 1000);
    return [
      {
        code: 'clock-wrong',
        message:
          `the clock of this host is ${seconds} s ${aheadMs > 0 ? 'behind' : 'ahead of'} that ` +
          `of ${name}`,
        hint:
          'synchronize it with a time server: timedatectl set-ntp true. Locks are still safe, ' +
          'but cron jobs and logs need the right time',
      },
    ];
  }

  #lacksComparisons(peers: readonly MemberView[], wantedCount: number): boolean {
    const answering = peers.filter(({ name }) => !this.unanswered.has(name));
    return this.#recentComparisons().length < Math.min(wantedCount, answering.length);
  }

  /**
   * Asks the next few peers, in order of name, for their time. Each agent begins after its own
   * name, which spreads the requests evenly.
   */
  #startRound(peers: readonly MemberView[]): void {
    const { view, clock } = this.#deps;
    this.#lastRoundAtMs = clock.nowMs();
    const afterName = this.#lastAskedName ?? view().name;
    const answering = peers.filter(({ name }) => !this.unanswered.has(name));
    const rotated = [
      ...answering.filter(({ name }) => name > afterName),
      ...answering.filter(({ name }) => name <= afterName),
    ];
    for (const peer of rotated.slice(0, PEERS_PER_ROUND)) {
      this.#lastAskedName = peer.name;
      this.#requestTime(peer);
    }
  }

  #requestTime({ id, name, address }: MemberView): void {
    const { messages, clock, view } = this.#deps;
    const sentMs = clock.nowMs();
    messages.request(CLOCK_CHANNEL, address, { by: view().id }, REQUEST_TIMEOUT_MS, (result) => {
      this.unanswered.delete(name);
      // A different id means that another agent now has this address.
      if (result.kind === 'failed' || result.answer.by !== id) {
        this.unanswered.add(name);
        return;
      }
      const atMs = clock.nowMs();
      const tookMs = atMs - sentMs;
      if (tookMs < CLOCK_SKEW_MS_MAX) {
        this.#offsets.set(name, { offsetMs: result.answer.timeMs + tookMs / 2 - atMs, atMs });
      }
    });
  }

  /** If most clocks differ from ours by more than `toleranceMs`, returns one of them. */
  #differingClock(toleranceMs: number): ComparedClock | null {
    const compared = this.#recentComparisons();
    const differing = compared.filter(({ aheadMs }) => Math.abs(aheadMs) > toleranceMs);
    return 2 * differing.length > compared.length ? differing[0]! : null;
  }

  #recentComparisons(): readonly ComparedClock[] {
    const nowMs = this.#deps.clock.nowMs();
    return [...this.#offsets]
      .filter(([, { atMs }]) => nowMs - atMs < COMPARISON_TTL_MS)
      .map(([name, { offsetMs }]) => ({ name, aheadMs: nowMs + offsetMs - this.#wallClockMs() }));
  }

  #wallClockMs(): number {
    const { clock } = this.#deps;
    return clock.wallClockMs(clock.nowMs());
  }
}
