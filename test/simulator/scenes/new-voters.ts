// Checks that a new voter waits T_fail before it ends a silent session (R7 and R15 in
// src/quorum/RULES.md), even if it never learned that it had lost its vote.
//
// The checkers only notice a missing wait once it has done harm, which takes several more
// coincidences. We notice it at once, because each ack says how much longer its voter would refuse
// to end a session. We know when the voter really got its vote from the hosts' disk writes.

import {
  type Ack,
  CLOCK_RESOLUTION_MS,
  type ClusterState,
  type Effect,
  type NodeId,
} from '../../../src/quorum/index.ts';
import { authoredMessageOf } from '../checkers/checker.ts';
import type { Host } from '../world/host.ts';
import type { World } from '../world/world.ts';

/** The epoch in which a voter last got its vote, and when the first host learned of that epoch. */
interface Vote {
  readonly epoch: number;
  readonly sinceMs: number;
}

export class NewVoters {
  readonly #world: World;
  #newestEpoch = 0;
  /** The votes of the newest epoch. */
  #votes = new Map<NodeId, Vote>();

  constructor(world: World) {
    this.#world = world;
  }

  stepped(host: Host, effects: readonly Effect[]): void {
    for (const effect of effects) {
      if (effect.kind === 'persist') this.#recordVotes(effect.state.clusterState);
      const message = effect.kind === 'send' ? authoredMessageOf(effect.envelope) : null;
      if (message?.kind === 'ack') this.#checkAck(host, message);
    }
  }

  #recordVotes(clusterState: ClusterState | null): void {
    if (clusterState === null || clusterState.epoch <= this.#newestEpoch) return;
    const { epoch, voters } = clusterState;
    const newVote = { epoch, sinceMs: this.#world.nowMs };
    this.#votes = new Map(voters.map(({ id }) => [id, this.#votes.get(id) ?? newVote]));
    this.#newestEpoch = epoch;
  }

  #checkAck(host: Host, { epoch, waitLeftMs }: Ack): void {
    const world = this.#world;
    const vote = this.#votes.get(host.identity.id);
    // An ack from an earlier epoch was sent under the voter's previous vote.
    if (vote === undefined || epoch < vote.epoch) return;
    const waitedMs = (world.nowMs - vote.sinceMs) * host.clock.rate;
    if (waitedMs + waitLeftMs >= world.timings.failMs - CLOCK_RESOLUTION_MS) return;
    world.fail(
      'expectation',
      host.name,
      `a new voter waits T_fail: it got its vote ${waitedMs.toFixed(0)} ms ago, and only waits ` +
        `another ${waitLeftMs.toFixed(0)} ms`,
    );
  }
}
