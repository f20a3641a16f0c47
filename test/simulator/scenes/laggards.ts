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

/** `inbound` leads from the other hosts to the laggards. */
type Direction = 'inbound' | 'outbound';

/** What happens to one group of messages between the laggards and the other hosts. */
interface Trouble {
  readonly messages: MessageGroup;
  readonly direction: Direction;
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

  /** Besides the changes, other messages may be lost or late in these `directions`. */
  constructor(sim: Simulation, directions: readonly Direction[]) {
    this.#sim = sim;
    this.#changesLateMs = sim.random.chance(0.75) ? null : drawLateMs(sim.random);
    this.#troubles = drawTroubles(sim.random, directions);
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
    for (const { messages, direction, lateMs } of this.#troubles) {
      const [from, to] = direction === 'inbound' ? [others, laggards] : [laggards, others];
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

function drawTroubles(random: Random, directions: readonly Direction[]): Trouble[] {
  const troubles: Trouble[] = [];
  for (const [messages, probability] of TROUBLE_PROBABILITIES) {
    for (const direction of directions) {
      if (!random.chance(probability)) continue;
      const lateMs = random.chance(0.5) ? null : drawLateMs(random);
      troubles.push({ messages, direction, lateMs });
    }
  }
  return troubles;
}

/** Calls each of these functions, and empties the list. */
function callAll(functions: (() => void)[]): void {
  for (const call of functions.splice(0)) call();
}
