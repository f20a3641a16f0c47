// Invariant I12: the answer to a command agrees with the cluster state.
//
// An operator who is told that a service is stopped starts working on its data, and one who is told
// that a change was refused assumes that nothing changed. Either answer can be false while all the
// other invariants hold. So `done` needs a decided cluster state that shows the change, and after a
// definite refusal no cluster state may make that change, unless something else asked for it too.
//
// We watch the commands that go into each node and the results that come out, and compare them with
// the cluster states that the nodes write to disk.

import type {
  ClusterState,
  Command,
  CommandResult,
  Effect,
  Input,
  NodeId,
} from '../../../src/quorum/index.ts';
import type { Host } from '../world/host.ts';
import type { World } from '../world/world.ts';
import type { Checker } from './checker.ts';
import { type ExpectedEffect, expectedEffectOf } from './expected-effects.ts';

export class Answers implements Checker {
  readonly rule = 'I12-true-answers';
  readonly #world: World;
  /** Keyed by cluster id. */
  readonly #histories = new Map<string, History>();
  /** The unanswered commands of each host's process, by ticket. */
  readonly #waiting = new Map<
    Host,
    Map<number, { readonly issued: IssuedCommand; readonly history: History }>
  >();

  constructor(world: World) {
    this.#world = world;
  }

  started(host: Host): void {
    this.#waiting.set(host, new Map());
  }

  stepped(host: Host, input: Input, effects: readonly Effect[]): string | null {
    if (input.kind === 'command') this.#issue(host, input.ticket, input.command);
    for (const effect of effects) {
      const problem = this.#check(host, effect);
      if (problem !== null) return problem;
    }
    return null;
  }

  #issue(host: Host, ticket: number, command: Command): void {
    const { node } = host.process!;
    const { clusterId } = node;
    if (clusterId === null) return;
    const history = this.#historyOf(clusterId);
    const expected = expectedEffectOf(command, {
      id: node.id,
      wallMs: host.clock.wallNowMs(),
      idOf: (name) => history.idOf(name, versionOf(host)),
    });
    if (expected === null) return;
    const witnesses = expected.needsCurrentClusterState
      ? this.#world.hosts.filter(({ process }) => process?.node.clusterId === clusterId)
      : [host];
    const fromVersion = Math.max(...witnesses.map(versionOf));
    const issued = {
      host,
      command,
      expected,
      fromVersion,
      lastVersion: Number.POSITIVE_INFINITY,
      refusal: null,
    };
    history.commands.push(issued);
    this.#waiting.get(host)!.set(ticket, { issued, history });
  }

  #check(host: Host, effect: Effect): string | null {
    if (effect.kind === 'persist') {
      const { clusterId, clusterState } = effect.state;
      return clusterId === null || clusterState === null
        ? null
        : this.#historyOf(clusterId).addClusterState(clusterState);
    }
    if (effect.kind !== 'command-result') return null;
    const waiting = this.#waiting.get(host)!;
    const answered = waiting.get(effect.ticket);
    waiting.delete(effect.ticket);
    return answered?.history.addAnswer(answered.issued, effect.result, versionOf(host)) ?? null;
  }

  #historyOf(cluster: string): History {
    if (!this.#histories.has(cluster)) this.#histories.set(cluster, new History());
    return this.#histories.get(cluster)!;
  }
}

/** A command that asks for a change of the cluster state. */
interface IssuedCommand {
  readonly host: Host;
  readonly command: Command;
  readonly expected: ExpectedEffect;
  /** Older cluster states say nothing about this command. */
  readonly fromVersion: number;
  /**
   * The last version that this command may cause. Infinite until an answer rules out later ones.
   */
  lastVersion: number;
  /** The code of a definite refusal. */
  refusal: string | null;
}

/**
 * The commands and the decided cluster states of one cluster. cluster-states.ts checks that all
 * disks agree.
 */
class History {
  readonly commands: IssuedCommand[] = [];
  readonly #clusterStates = new Map<number, ClusterState>();
  #newestVersion = 0;
  /** An agent uses a cluster state before writing it (R5), so we may see an answer first. */
  #claims: { readonly issued: IssuedCommand; readonly version: number }[] = [];

  /** The member with this name as of `version`, or as of the newest version written so far. */
  idOf(name: string, version: number): NodeId | undefined {
    const clusterState = this.#clusterStates.get(Math.min(version, this.#newestVersion));
    return (
      clusterState &&
      [...clusterState.sessions, ...clusterState.voters].find((member) => member.name === name)?.id
    );
  }

  addClusterState(clusterState: ClusterState): string | null {
    if (this.#clusterStates.has(clusterState.version)) return null;
    this.#clusterStates.set(clusterState.version, clusterState);
    this.#newestVersion = Math.max(this.#newestVersion, clusterState.version);
    return this.#falseClaim() ?? this.#refusedChange(clusterState.version);
  }

  /** `version` is the version of the cluster state that the agent held when it answered. */
  addAnswer(issued: IssuedCommand, result: CommandResult, version: number): string | null {
    if (result.kind === 'done') {
      if (issued.expected.isCompareAndSet) issued.lastVersion = version;
      this.#claims.push({ issued, version });
      return this.#falseClaim();
    }
    // These two say that the change may still happen: no majority answered, or a leave was cut
    // short.
    if (
      result.code === 'not-confirmed' ||
      (result.code === 'leaving' && issued.command.kind === 'leave')
    ) {
      return null;
    }
    issued.refusal = result.code;
    // A conflict can also mean that the change was made and then overwritten. Nothing comes later.
    issued.lastVersion = result.code === 'conflict' ? version : 0;
    for (let since = issued.fromVersion + 1; since <= this.#newestVersion; since++) {
      const problem = this.#refusedChange(since);
      if (problem !== null) return problem;
    }
    return null;
  }

  /** Describes a `done` that no cluster state justified at the time, if there is one. */
  #falseClaim(): string | null {
    const due = this.#claims.filter(({ version }) => version <= this.#newestVersion);
    this.#claims = this.#claims.filter((claim) => !due.includes(claim));
    for (const { issued, version } of due) {
      const { host, command, expected, fromVersion } = issued;
      const clusterStates = [...this.#clusterStates.values()].filter(
        (clusterState) => clusterState.version >= fromVersion && clusterState.version <= version,
      );
      if (!clusterStates.some(expected.isConfirmedBy)) {
        return `${host.name} says that ${JSON.stringify(command)} is done, and no cluster state from ${fromVersion} to ${version} shows it`;
      }
    }
    return null;
  }

  /** Describes a change in this version that only refused commands have asked for. */
  #refusedChange(version: number): string | null {
    const before = this.#clusterStates.get(version - 1);
    const after = this.#clusterStates.get(version);
    if (before === undefined || after === undefined) return null;
    const causes = this.commands.filter(
      ({ expected, fromVersion }) => version > fromVersion && expected.explains(before, after),
    );
    if (causes.some(({ lastVersion }) => version <= lastVersion)) return null;
    const refused = causes.find(({ refusal }) => refusal !== null);
    if (refused === undefined) return null;
    return `${refused.host.name} refused ${JSON.stringify(refused.command)} (${refused.refusal}), and version ${version} carries it out`;
  }
}

function versionOf({ process }: Host): number {
  return process?.node.clusterState?.version ?? 0;
}
