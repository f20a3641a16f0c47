// Phi accrual (Hayashibara, Défago, Yared and Katayama, 2004).
//
// No fixed timeout suits every network: one that is quick on a clean LAN raises false alarms all
// day under packet loss. Phi asks instead how likely a live member is to be this silent, given what
// the network has been doing lately. A probability of 10^-phi is reported as phi.
//
// The paper looks only at the time since the last heartbeat. With gossip that time varies so much
// that a verdict takes 10 s with five members and minutes with a thousand, so we add a second kind
// of evidence: unanswered probes. Probabilities multiply, so the two phis add up.
//
// These estimates serve all members, because their counters reach us by the same random paths.
// Round trips differ from one member to the next: see probe-timeouts.ts.

import { clamp } from '../../base/pure/numbers.ts';

/** At this phi, a member's counter is so old that we probe it. */
export const PHI_PROBE = 3;
/** At this phi, a member that keeps missing probes becomes suspect. */
export const PHI_SUSPECT = 8;

/** Keeps a very regular network from making us hair-triggered. */
const AGE_DEVIATION_MS_MIN = 250;
/** We never trust a network to lose less than `min`, and a miss always counts for something. */
const LOSS = { min: 0.05, max: 0.7 };

export class Phi {
  readonly #ageMs = new MovingAverage({ mean: 2000, deviation: 1000, gain: 1 / 64 });
  readonly #loss = new MovingAverage({ mean: LOSS.min, deviation: 0, gain: 1 / 32 });

  /** The ages of gossiped counters have an exponential tail, so phi grows linearly. */
  ofAge(ageMs: number): number {
    const deviationMs = Math.max(this.#ageMs.deviation, AGE_DEVIATION_MS_MIN);
    return Math.max(0, ageMs - this.#ageMs.mean) / (deviationMs * Math.LN10);
  }

  /** A live member misses n probes in a row with a probability of loss^n. */
  ofMisses(misses: number): number {
    return misses * -Math.log10(clamp(this.#loss.mean, LOSS));
  }

  /** The current age of a healthy member's counter. */
  sampleAge(ageMs: number): void {
    this.#ageMs.add(ageMs);
  }

  /** A member turned out to be alive after this many misses. Dead ones teach us nothing. */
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
