// Keeps some hosts from learning of new versions of the cluster state, and then lets them catch up
// by snapshot (R15 in src/quorum/RULES.md). We call those hosts *laggards*.
//
// A host that is simply cut off also falls behind, but it loses its session and takes no part in
// what happens meanwhile. A laggard still exchanges most packets with the others, so it may go on
// voting and holding locks with an outdated cluster state.
//
// A lag has three stages:
//
// 1. `add`: a laggard's changes are lost or late, and it can't use TCP to fetch a snapshot.
// 2. `allowSnapshots`: TCP works again.
// 3. `heal`: all of the lag's faults end.

import type { Random } from '../../../src/quorum/index.ts';
import { drawLateMs, type MessageGroup } from '../world/faults.ts';
import { range, type Simulation } from './simulation.ts';

/**
 * How likely each group of messages is to be lost or late between the laggards and the others, in
 * each direction. We favor heartbeats, because they decide who has a lease and who seems silent.
 */
const TROUBLE_PROBABILITIES: readonly (readonly [MessageGroup, number])[] = [
  ['heartbeats', 0.7],
  ['acks', 0.15],
  ['proposals', 0.1],
  ['votes', 0.1],
  ['requests', 0.15],
];

/** What happens to one group of messages on the way to the laggards, or on the way from them. */
interface Trouble {
  readonly messages: MessageGroup;
  readonly isInbound: boolean;
  /** How late the messages are, or null if they are lost. */
  readonly lateMs: number | null;
}

export class Laggards {
  readonly #sim: Simulation;
  readonly #hosts: number[] = [];
  /** How late the laggards get the changes, or null if they never do. */
  readonly #changesLateMs: number | null;
  readonly #troubles: readonly Trouble[];
  readonly #unblockTcp: (() => void)[] = [];
  readonly #healChanges: (() => void)[] = [];
  readonly #healTroubles: (() => void)[] = [];

  constructor(sim: Simulation) {
    this.#sim = sim;
    this.#changesLateMs = sim.random.chance(0.75) ? null : drawLateMs(sim.random);
    this.#troubles = drawTroubles(sim.random);
  }

  /** Makes this host lag from now on, unless it already does. */
  add(host: number): void {
    if (this.#hosts.includes(host)) return;
    this.#hosts.push(host);
    const sim = this.#sim;
    const all = range(0, sim.world.hosts.length);
    const rest = all.filter((other) => other !== host);
    this.#unblockTcp.push(sim.beginFault({ kind: 'tcp-blocked', side: [host], otherSide: rest }));
    this.#healChanges.push(
      sim.beginFault({
        kind: 'selective',
        from: rest,
        to: [host],
        messages: 'changes',
        lateMs: this.#changesLateMs,
      }),
    );

    // The troubles only affect the links between the laggards and the others, which have changed.
    callAll(this.#healTroubles);
    const laggards = [...this.#hosts];
    const others = all.filter((other) => !laggards.includes(other));
    for (const { messages, isInbound, lateMs } of this.#troubles) {
      const [from, to] = isInbound ? [others, laggards] : [laggards, others];
      this.#healTroubles.push(sim.beginFault({ kind: 'selective', from, to, messages, lateMs }));
    }
  }

  allowSnapshots(): void {
    callAll(this.#unblockTcp);
  }

  heal(): void {
    this.allowSnapshots();
    callAll(this.#healChanges);
    callAll(this.#healTroubles);
  }
}

function drawTroubles(random: Random): Trouble[] {
  const troubles: Trouble[] = [];
  for (const [messages, probability] of TROUBLE_PROBABILITIES) {
    for (const isInbound of [true, false]) {
      if (!random.chance(probability)) continue;
      const lateMs = random.chance(0.5) ? null : drawLateMs(random);
      troubles.push({ messages, isInbound, lateMs });
    }
  }
  return troubles;
}

/** Calls each of these functions, and empties the list. */
function callAll(functions: (() => void)[]): void {
  for (const call of functions.splice(0)) call();
}
