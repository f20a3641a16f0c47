// The harness of the benchmarks that give each real agent a host of its own: a network lab, an
// encrypted cluster on it, and what each of its agents lists.

import type { EventJson } from '../../src/api-types.ts';
import { watchEvents } from '../../test/support/agents/event-watch.ts';
import { type AgentProcess, Fleet } from '../../test/support/agents/fleet.ts';
import { Netlab, netlabObstacle } from '../../test/support/netlab/index.ts';
import { until } from '../../test/support/until.ts';
import { type Build, fleetOptions } from './builds.ts';

export const PORT = 7946;
export const WAIT_MS_MAX = 120_000;

/** If not, this also tells the user why. */
export function canCreateHosts(): boolean {
  const obstacle = netlabObstacle();
  if (obstacle !== null) process.stderr.write(`real agents can't be measured here: ${obstacle}\n`);
  return obstacle === null;
}

/** Hosts are numbered from 1. */
export function hostName(host: number): string {
  return `n${host}`;
}

interface LaunchOptions {
  readonly role: string;
  readonly name?: string;
  readonly seeds?: readonly number[];
}

interface FollowOptions {
  /** The state that counts as having noticed a failure. */
  readonly downState?: 'suspect' | 'failed';
  readonly onEvent?: (event: EventJson) => void;
}

export class LabCluster {
  readonly net: Netlab;
  readonly fleet: Fleet;
  readonly keyFile: string;
  readonly lists = new Lists();

  /** Without a `build`, the agents run this checkout's. */
  static async open(hostCount: number, build?: Build): Promise<LabCluster> {
    return new LabCluster(await Netlab.open(hostCount), build);
  }

  private constructor(net: Netlab, build: Build | undefined) {
    this.net = net;
    this.fleet = new Fleet(build === undefined ? { keepsOutput: false } : fleetOptions(build));
    this.keyFile = this.fleet.newKeyFile();
  }

  /** Closing the network also kills whatever else runs on its hosts. */
  async close(): Promise<void> {
    await this.net.close();
    await this.fleet.close();
  }

  bindAddress(host: number): string {
    return `${this.net.addressOf(host)}:${PORT}`;
  }

  /** Doesn't wait for the agent to answer. */
  launch(host: number, { role, name = hostName(host), seeds = [1] }: LaunchOptions): AgentProcess {
    const join = seeds.map((seed) => this.bindAddress(seed)).join();
    return this.fleet.launch({
      name,
      bind: this.bindAddress(host),
      via: this.net.onHost(host),
      flags: ['--role', role, '--join', join, '--key-file', this.keyFile],
    });
  }

  /** Waits for the agent to answer, and from then on records its events in `lists`. */
  async follow(agent: AgentProcess, options: FollowOptions = {}): Promise<void> {
    const { downState = 'suspect', onEvent } = options;
    await this.fleet.waitForSocket(agent);
    await watchEvents(agent, {
      push: ({ event }) => {
        const { type, member = '' } = event;
        const isUp = type === 'member-joined' || type === 'member-alive';
        if (isUp || type === `member-${downState}`) this.lists.record(agent.name, member, isUp);
        onEvent?.(event);
      },
    });
  }
}

/** Which hosts each agent lists as up and as down, by name. */
class Lists {
  /** How often any agent has begun to list a host as down. */
  alarmCount = 0;
  readonly #byAgent = new Map<string, { readonly up: Set<string>; readonly down: Set<string> }>();

  record(agent: string, host: string, isUp: boolean): void {
    if (!isUp) this.alarmCount += 1;
    if (host === agent) return;
    const { up, down } = this.of(agent);
    (isUp ? up : down).add(host);
    (isUp ? down : up).delete(host);
  }

  of(agent: string) {
    const list = this.#byAgent.get(agent) ?? { up: new Set<string>(), down: new Set<string>() };
    this.#byAgent.set(agent, list);
    return list;
  }

  /** Waits until each agent lists the others on its side as up, and nobody else. */
  untilRight(...sides: readonly (readonly number[])[]): Promise<void> {
    const isRight = (side: readonly string[]): boolean =>
      side.every((agent) => this.of(agent).up.size === side.length - 1) &&
      side.every((agent) => side.every((host) => host === agent || this.of(agent).up.has(host)));
    const names = sides.map((side) => side.map(hostName));
    return until(() => names.every(isRight), 'every list is right', WAIT_MS_MAX);
  }
}
