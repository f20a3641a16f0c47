// A random scene in which hosts miss a change and its reversal, and then catch up by snapshot (R15
// in src/quorum/RULES.md). The scene plays one *round* after another. In each round:
//
// 1. An operator makes a random change, and soon undoes it.
// 2. Meanwhile some hosts lag (laggards.ts). They are often the ones that the change is about.
// 3. The laggards may fetch a snapshot.
// 4. Just after a host has skipped a version, another fault may strike.
//
// The other random scenes draw each fault's time and host independently, so they hardly ever line
// up these steps. The scene stays within the assumptions. Besides the invariants, it checks that
// every new voter waits (new-voters.ts).

import {
  type Change,
  CLOCK_RESOLUTION_MS,
  type Command,
  type Effect,
  type Random,
} from '../../../src/quorum/index.ts';
import type { FaultAction } from '../world/faults.ts';
import type { Host } from '../world/host.ts';
import { Laggards } from './laggards.ts';
import { NewVoters } from './new-voters.ts';
import type { Scene } from './scene.ts';
import { nameOf, range, type Simulation } from './simulation.ts';

const FAULTS_FROM_MS = 5000;
/** The length of the final period without faults. */
const CALM_MS = 22_000;
const RECOVERY_TIMEOUT_MS = 20_000;
/** How long the operator waits for an answer. A change of the voters can take T_reconfig. */
const ANSWER_TIMEOUT_MS = 6000;
/** How often the operator checks whether the cluster is ready for the next round. */
const CHECK_INTERVAL_MS = 500;
const LOCK = 'a';

export const undoneChanges: Scene = {
  name: 'undone-changes',
  story:
    'an operator makes and undoes changes while some hosts lag, and faults strike as they catch ' +
    'up by snapshot; I1 to I12 hold throughout, and L1 and L5 afterward',
  nodes: (seed) => [3, 3, 4, 5][seed % 4]!,
  nodesMin: 3,
  untilMs: 150_000,
  play(sim) {
    const { random, world } = sim;
    const voterCount = sim.nodes < 5 ? 3 : 5;
    sim.startExistingCluster(voterCount, (index) => ({ hasVoterRole: index < voterCount }));
    // Commands that ignore SIGTERM run for longest, so they expose a failover that is a bit early.
    world.ignoreSigtermProbability = random.between(0.3, 1);
    const healedMs = Math.max(FAULTS_FROM_MS, sim.untilMs - CALM_MS);
    const hostNames = world.hosts.map(({ name }) => name);
    for (const host of world.hosts) {
      host.requestLock({ lock: LOCK }).scheduleRandomActions(random, healedMs, hostNames);
    }

    let round: Round | null = null;
    const newVoters = new NewVoters(world);
    world.watcher = {
      stepped(host, effects) {
        newVoters.stepped(host, effects);
        round?.stepped(host, effects);
      },
    };
    // A round's attempt to undo its change may fail, so we finish that before the next round.
    const tidyUpOrPlay = (): void => {
      sim.at(world.nowMs + CHECK_INTERVAL_MS, tidyUpOrPlay);
      const leader = world.hosts[sim.leader];
      if (round?.isOver === false || leader === undefined) return;
      const leftover = undoCommandsAt(sim, leader)[0];
      if (leftover !== undefined) leader.command(leftover);
      else if (world.nowMs < healedMs) round = new Round(sim);
    };
    sim.at(FAULTS_FROM_MS, tidyUpOrPlay);
    sim.at(healedMs, () => round?.end());
    sim.expectRecovery(healedMs, RECOVERY_TIMEOUT_MS);
  },
};

/** An operator's command, and the index of the host that it is about. */
interface Order {
  readonly command: Command;
  readonly subject: number;
}

/** One round of the scene. It begins when it is created, and ends by itself. */
class Round {
  readonly #sim: Simulation;
  /** The host on which the operator works. */
  readonly #operator: Host;
  readonly #laggards: Laggards;
  /** Whether the subject of each order begins to lag when that order is proposed. */
  readonly #doSubjectsLag: boolean;
  /** The order that the operator has given, until we see it proposed. */
  #unproposed: Order | null = null;
  /** The last version that each host has reported in this round. */
  readonly #versions = new Map<Host, number>();
  /** Whether a fault follows the next skipped version. */
  #mayStrike = false;
  #healStrike = (): void => {};
  #isOver = false;

  constructor(sim: Simulation) {
    const { random, world } = sim;
    this.#sim = sim;
    this.#operator = sim.host(random.chance(0.5) ? sim.leader : random.below(sim.nodes));
    this.#laggards = new Laggards(sim, ['inbound', 'outbound']);
    this.#doSubjectsLag = random.chance(0.7);
    if (!this.#doSubjectsLag) {
      for (const host of random.sample(range(0, sim.nodes), 1 + random.below(2))) {
        this.#laggards.add(host);
      }
    }
    for (const host of world.hosts) {
      this.#versions.set(host, host.process?.node.clusterState?.version ?? 0);
    }
    this.#give(drawOrders(sim, this.#operator.index), () =>
      this.#after(drawPauseMs(random), () => this.#undo()),
    );
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** Watches one step of a host's agent for proposals and new versions. */
  stepped(host: Host, effects: readonly Effect[]): void {
    for (const effect of effects) {
      if (effect.kind === 'send' && effect.envelope.message.kind === 'accept') {
        this.#onProposed(effect.envelope.message.change);
      } else if (effect.kind === 'event' && effect.event.type === 'cluster-state-changed') {
        this.#onAdopted(host, effect.event.version);
      }
    }
  }

  /** Heals the round's faults, and cancels its remaining steps. */
  end(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#sim.world.narrate('world', 'healed: all faults');
    this.#laggards.heal();
    this.#healStrike();
  }

  /** Gives the orders one after another, whether or not they succeed, and then calls `then`. */
  #give([order, ...rest]: readonly Order[], then: () => void): void {
    if (order === undefined) return then();
    let hasMovedOn = false;
    const moveOn = (): void => {
      if (!hasMovedOn) this.#give(rest, then);
      hasMovedOn = true;
    };
    this.#unproposed = order;
    this.#send(order.command, () => this.#after(0, moveOn));
    this.#after(ANSWER_TIMEOUT_MS, moveOn);
  }

  /**
   * Makes the subject of the current order lag once the order seems to be proposed. If the subject
   * lagged any earlier, it would miss the versions before, and couldn't help to decide this one.
   */
  #onProposed(change: Change): void {
    const order = this.#unproposed;
    if (order === null || !this.#doSubjectsLag) return;
    // Other changes may be proposed while a change of the voters waits for T_reconfig.
    if (order.command.kind === 'voters' && change.voters === null) return;
    this.#unproposed = null;
    // We are in the middle of the proposer's step, so we let it send the proposal first.
    this.#after(0, () => this.#laggards.add(order.subject));
  }

  /** Asks for the reversal of the round's change, and soon lets the laggards catch up. */
  #undo(): void {
    const { random } = this.#sim;
    this.#unproposed = null;
    for (const command of undoCommandsAt(this.#sim, this.#operator)) this.#send(command);
    this.#after(drawPauseMs(random), () => {
      this.#sim.world.narrate('world', 'healed: tcp-blocked');
      this.#laggards.allowSnapshots();
      this.#mayStrike = random.chance(0.6);
      this.#after(random.between(1000, 7000), () => this.end());
    });
  }

  /** Schedules the round's strike, if it has one, once a host has skipped a version. */
  #onAdopted(host: Host, version: number): void {
    const hasSkipped = version > this.#versions.get(host)! + 1;
    this.#versions.set(host, version);
    if (!hasSkipped || !this.#mayStrike) return;
    this.#mayStrike = false;
    this.#after(drawPauseMs(this.#sim.random) / 4, () => {
      this.#healStrike = this.#sim.beginFault(drawStrike(this.#sim));
    });
  }

  #send(command: Command, done?: () => void): void {
    this.#sim.world.narrate(this.#operator.name, `is asked to ${JSON.stringify(command)}`);
    this.#operator.command(command, done);
  }

  /** Calls `action` after this time, unless the round is over by then. */
  #after(ms: number, action: () => void): void {
    this.#sim.at(this.#sim.world.nowMs + ms, () => {
      if (!this.#isOver) action();
    });
  }
}

/** Draws the orders that make a round's change. */
function drawOrders(sim: Simulation, operator: number): Order[] {
  const { random, world } = sim;
  const holder = world.hosts.findIndex(({ children }) =>
    children.some(({ heldLock }) => heldLock?.lock === LOCK),
  );
  const anyHost = random.below(sim.nodes);
  const holderOrAny = holder === -1 ? anyHost : holder;
  switch (random.below(8)) {
    case 0: {
      // The uptime clock advances in whole ticks. If a lease ended between two of them, the checker
      // of I7 would expect the end a few milliseconds too early, and report a gap in the lease.
      const ms = CLOCK_RESOLUTION_MS * random.below(400);
      world.failoverDelayMsMax = Math.max(world.failoverDelayMsMax, ms);
      return [{ command: setFailoverDelay(ms), subject: anyHost }];
    }
    case 1:
      return [{ command: setEntry('stopped', LOCK, ''), subject: holderOrAny }];
    case 2:
      return [{ command: setEntry('drained', nameOf(anyHost), ''), subject: anyHost }];
    case 3:
      return [{ command: { kind: 'yield', lock: LOCK, to: null }, subject: holderOrAny }];
    case 4:
      return [{ command: { kind: 'yield', lock: 'leader', to: null }, subject: sim.leader }];
    default: {
      // Take the votes of one or two hosts, which leaves a lone voter if there were three.
      const others = sim.hostsExcept(operator).filter((host) => sim.host(host).launch.hasVoterRole);
      return random
        .sample(others, random.chance(0.7) ? 2 : 1)
        .map((subject) => ({ command: { kind: 'voters', remove: nameOf(subject) }, subject }));
    }
  }
}

/** Returns the commands that undo all of the operator's changes that this host knows of. */
function undoCommandsAt(sim: Simulation, { process, clock }: Host): Command[] {
  if (process === null) return [];
  const { node } = process;
  const commands: Command[] = [];
  for (const namespace of ['stopped', 'drained'] as const) {
    for (const { name } of node.entries(namespace)) commands.push(setEntry(namespace, name, null));
  }
  if (node.failoverDelay(clock.nowMs(), clock.bootMs())?.ms) commands.push(setFailoverDelay(0));
  for (const { name, launch } of sim.world.hosts) {
    const isVoter = node.clusterState?.voters.some((voter) => voter.name === name);
    if (launch.hasVoterRole && !isVoter) commands.push({ kind: 'voters', add: name });
  }
  return commands;
}

function setEntry(namespace: 'stopped' | 'drained', name: string, value: string | null): Command {
  return { kind: 'entry', entry: { namespace, name, value, by: 'anna' } };
}

function setFailoverDelay(ms: number): Command {
  return { kind: 'failover-delay', ms, forMs: null };
}

/** Draws a fault that takes out one host. It is often the leader, which has the most to lose. */
function drawStrike(sim: Simulation): FaultAction {
  const { random, leader } = sim;
  const host = leader !== -1 && random.chance(0.5) ? leader : random.below(sim.nodes);
  const kind = (['partition', 'partition', 'pause', 'crash'] as const)[random.below(4)]!;
  if (kind === 'partition') return { kind, side: [host], otherSide: sim.hostsExcept(host) };
  return { kind, host };
}

/** Draws the time between two steps of a round. It is up to four seconds, but usually short. */
function drawPauseMs(random: Random): number {
  return 4000 * random.unit() ** 3;
}
