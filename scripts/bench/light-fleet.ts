// Three real voters among light peers on loopback, for lists that are longer than any fleet of real
// agents that fits on one machine.

import { setTimeout as sleep } from 'node:timers/promises';
import { range } from '../../test/simulator/scenes/simulation.ts';
import { watchEvents } from '../../test/support/agents/event-watch.ts';
import { type AgentProcess, Fleet } from '../../test/support/agents/fleet.ts';
import { LightPeers } from '../../test/support/agents/light-peers.ts';
import { type Build, fleetOptions } from './builds.ts';

export const VOTER_COUNT = 3;
const WEB_SERVER_COUNT = 20;
const PORT = 17_946;
const WAIT_MS_MAX = 300_000;
/** A real fleet's budgets let about this much news through. */
const NEWS = { count: 24, everyMs: 50 };

export function tagsOf(index: number): Record<string, string> {
  return { version: '1.4.0', env: 'prod', ...(index < WEB_SERVER_COUNT && { web: '8080' }) };
}

export class LightFleet {
  readonly peers: LightPeers;
  readonly voters: readonly AgentProcess[];
  /** How often any voter has lost its lease. */
  fenceCount = 0;
  readonly #fleet: Fleet;
  /** By voter, the light peers that it lists as alive. */
  readonly #alive = new Map<AgentProcess, Set<string>>();
  /** How many changes of light peers the first voter has reported. */
  #updateCount = 0;
  #lastVersion = 0;

  private constructor(fleet: Fleet, peers: LightPeers) {
    this.#fleet = fleet;
    this.peers = peers;
    const binds = range(0, VOTER_COUNT).map(() => `${fleet.newAddress()}:${PORT}`);
    const flags = ['--join', binds.join()];
    this.voters = binds.map((bind, i) => fleet.launch({ name: `n${i + 1}`, bind, flags }));
  }

  /** The voters have formed a cluster, and haven't met the peers yet. */
  static async start(
    build: Build,
    peerCount: number,
    nodeFlags: string[] = [],
  ): Promise<LightFleet> {
    const peers = await LightPeers.start({ count: peerCount, peer: (i) => ({ tags: tagsOf(i) }) });
    const options = fleetOptions(build);
    const fleet = new Fleet({ ...options, nodeFlags: [...options.nodeFlags!, ...nodeFlags] });
    const started = new LightFleet(fleet, peers);
    await fleet.waitUntilSettled(started.voters);
    for (const voter of started.voters) await started.#follow(voter);
    return started;
  }

  /** The voter that we measure. */
  get voter(): AgentProcess {
    return this.voters[0]!;
  }

  get peerCount(): number {
    return this.peers.addresses.length;
  }

  async meet(): Promise<void> {
    await this.peers.introduceTo(this.voters.map(({ bind }) => bind));
    await this.untilAlive(this.peerCount);
  }

  untilAlive(count: number): Promise<void> {
    const counts = (): number[] => [...this.#alive.values()].map(({ size }) => size);
    return this.#fleet.waitFor(
      () => `every voter lists ${count} peers as alive; they list ${counts()}`,
      () => counts().every((listed) => listed === count),
      WAIT_MS_MAX,
    );
  }

  /** Resolves once the first voter has the new tag of each of the first `count` peers. */
  async changeTags(count: number): Promise<void> {
    const expected = this.#updateCount + count;
    const version = `2.${++this.#lastVersion}`;
    await inBatches(range(0, count), (indexes) => this.peers.setTag(indexes, 'version', version));
    await this.#fleet.waitFor('the tags arrive', () => this.#updateCount >= expected, WAIT_MS_MAX);
  }

  async join(count: number): Promise<void> {
    const options = range(0, count).map((i) => ({ tags: tagsOf(this.peerCount + i) }));
    await inBatches(options, (batch) => this.peers.join(batch));
    await this.untilAlive(this.peerCount);
  }

  async close(): Promise<void> {
    await this.#fleet.close();
    await this.peers.close();
  }

  /** We follow events, because polling a long list would cost more than what we want to measure. */
  #follow(voter: AgentProcess): Promise<void> {
    const alive = new Set<string>();
    this.#alive.set(voter, alive);
    return watchEvents(voter, {
      push: ({ event: { type, member = '' } }) => {
        if (type === 'fenced') this.fenceCount += 1;
        if (!member.startsWith('peer-')) return;
        if (type === 'member-joined' || type === 'member-alive') alive.add(member);
        if (type === 'member-suspect') alive.delete(member);
        if (type === 'member-updated' && voter === this.voter) this.#updateCount += 1;
      },
    });
  }
}

async function inBatches<T>(items: readonly T[], send: (batch: T[]) => unknown): Promise<void> {
  for (let i = 0; i < items.length; i += NEWS.count) {
    if (i > 0) await sleep(NEWS.everyMs);
    await send(items.slice(i, i + NEWS.count));
  }
}
