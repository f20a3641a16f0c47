// A random sample of the members that we believe to be alive, which grows until it tells whether we
// reach a majority. That takes about twenty probes for a host that is alone, however large the
// fleet is. The more even the split, the more it takes, up to a full count.

import type { MonotonicMs } from '../base/pure/monotonic.ts';
import type { Random } from '../base/pure/random.ts';
import type { FailureDetector } from './failure-detector.ts';
import type { Member } from './member.ts';
import type { MemberList } from './member-list.ts';

/** How far from a tie the result has to be, in standard deviations. */
const DEVIATIONS_MIN = 4.5;
/** We pay for a probe when it is answered, so more at once could overdraw the budget. */
const FIRST_ATTEMPTS_MAX = 6;

export class ProbeSample {
  readonly #list: MemberList;
  readonly #detector: FailureDetector;
  readonly #startedAt: MonotonicMs;
  readonly #positions: Iterator<number>;
  /** How many members we draw from, and how many of them we need to reach. */
  readonly #population: number;
  #needed: number;
  #drawsLeft = 0;
  /** Drawn but not yet counted, oldest first. */
  readonly #pending: Member[] = [];
  #reachedCount = 0;
  #silentCount = 0;

  constructor(
    list: MemberList,
    detector: FailureDetector,
    fleetSize: number,
    random: Random,
    now: MonotonicMs,
  ) {
    this.#list = list;
    this.#detector = detector;
    this.#startedAt = now;
    this.#positions = random.permutation(list.size);
    this.#population = list.aliveCount;
    this.#needed = Math.floor(fleetSize / 2);
  }

  get size(): number {
    return this.#reachedCount + this.#silentCount;
  }

  get isReadyToDraw(): boolean {
    const firstAttempts = this.#pending.filter(
      (member) => member.misses === 0 && this.#detector.isProbing(member),
    );
    return this.#drawsLeft > 0 && firstAttempts.length < FIRST_ATTEMPTS_MAX;
  }

  /** So far, it looks as if we were cut off. */
  get isUrgent(): boolean {
    return this.#drawsLeft > 0 && this.#silentCount > this.#reachedCount;
  }

  get isExhausted(): boolean {
    return this.#drawsLeft === 0 && this.#pending.length === 0;
  }

  /** Null while the result could be chance. */
  get verdict(): 'majority' | 'minority' | null {
    if (this.#reachedCount >= this.#needed) return 'majority';
    const { size } = this;
    const lead = this.#reachedCount - (size * (this.#needed - 0.5)) / this.#population;
    // An upper bound for drawing without replacement (Serfling, 1974).
    const deviation = Math.sqrt(size * Math.max(0, 1 - (size - 1) / this.#population)) / 2;
    if (Math.abs(lead) <= DEVIATIONS_MIN * deviation) return null;
    return lead > 0 ? 'majority' : 'minority';
  }

  grow(draws: number): void {
    this.#drawsLeft += draws;
  }

  /** A suspect has turned out to be alive. */
  observeReturn(): void {
    this.#needed -= 1;
  }

  /** Moves on to the next member, and returns it if it needs a probe. */
  draw(): Member | undefined {
    const position = this.#positions.next();
    if (position.done) this.#drawsLeft = 0;
    const member = position.done ? undefined : this.#list.at(position.value);
    if (member === undefined || member.departed !== null) return undefined;
    // Those that we have suspected since we began stay in the draw, or it would favor the living.
    if (member.suspectSince !== null && member.suspectSince <= this.#startedAt) return undefined;
    this.#drawsLeft -= 1;
    this.#pending.push(member);
    return member.isLive ? member : undefined;
  }

  /** An answer comes sooner than a suspicion, so we count strictly in the order of the draw. */
  tally(): void {
    while (this.#pending.length > 0 && !this.#detector.isProbing(this.#pending[0]!)) {
      const member = this.#pending.shift()!;
      if (member.isLive) this.#reachedCount += 1;
      else if (this.#list.missing.has(member.info.name)) this.#silentCount += 1;
    }
  }
}
