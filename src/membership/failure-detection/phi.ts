// Computes *phi*, which says how unlikely a member's silence is. This is the phi accrual failure
// detector (Hayashibara, Défago, Yared and Katayama, 2004).
//
// No fixed timeout suits every network: one that is quick on a clean LAN raises false alarms all
// day under packet loss. We instead estimate the probability p that a live member is this silent,
// given how the network has behaved lately. Then phi = -log10(p).
//
// The paper looks only at the time since the last heartbeat. With gossip, that time varies so much
// that a verdict takes 10 s with five members and minutes with a thousand. So we add a second kind
// of evidence: unanswered probes. Probabilities multiply, so the two phis add up.
//
// We estimate the usual age of a heartbeat counter, and the packet loss, once for all members,
// because their counters reach us by the same random paths.

import { clamp } from '../../base/pure/numbers.ts';

/** At this phi, a member's heartbeat counter is so old that we probe the member. */
export const PHI_PROBE = 3;
/** At this phi, a member that keeps missing probes becomes suspect. */
export const PHI_SUSPECT = 8;

/**
 * A floor for the deviation of counter ages, so that a slight delay on a very regular network
 * raises no alarm.
 */
const AGE_DEVIATION_MS_MIN = 250;
/**
 * Bounds on the estimated packet loss. Near 0, a single missed probe would be decisive. Near 1,
 * misses would count for nothing.
 */
const LOSS_BOUNDS = { min: 0.05, max: 0.7 };

export class Phi {
  readonly #ageMs = new MovingAverage({ mean: 2000, deviation: 1000, gain: 1 / 64 });
  readonly #loss = new MovingAverage({ mean: LOSS_BOUNDS.min, deviation: 0, gain: 1 / 32 });

  /**
   * Returns the phi of a counter's age. We assume that ages above the mean get exponentially less
   * likely, so phi grows linearly.
   */
  ofAge(ageMs: number): number {
    const deviationMs = Math.max(this.#ageMs.deviation, AGE_DEVIATION_MS_MIN);
    return Math.max(0, ageMs - this.#ageMs.mean) / (deviationMs * Math.LN10);
  }

  /** Returns the phi of n misses in a row. For a live member, their probability is loss^n. */
  ofMisses(misses: number): number {
    return misses * -Math.log10(clamp(this.#loss.mean, LOSS_BOUNDS));
  }

  /** Records the current age of a live member's counter. */
  sampleAge(ageMs: number): void {
    this.#ageMs.add(ageMs);
  }

  /** Records that a member proved alive after this many lost probes. */
  sampleLoss(misses: number): void {
    for (let i = 0; i < misses; i++) this.#loss.add(1);
    this.#loss.add(0);
  }
}

class MovingAverage {
  mean: number;
  deviation: number;
  readonly #gain: number;

  /** `mean` and `deviation` are first guesses. `gain` is the weight of each new sample. */
  constructor({ mean, deviation, gain }: { mean: number; deviation: number; gain: number }) {
    this.mean = mean;
    this.deviation = deviation;
    this.#gain = gain;
  }

  add(sample: number): void {
    this.deviation += this.#gain * (Math.abs(sample - this.mean) - this.deviation);
    this.mean += this.#gain * (sample - this.mean);
  }
}
