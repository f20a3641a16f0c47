// Invariant I12 (src/quorum/RULES.md): an agent's answer to a command is true. A *command* here is
// a request to the agent, such as to stop a service or to forget a host. The *cluster state* is the
// data that the voters agree on, in numbered versions.
//
// - After the answer `done`, a decided version must show the change.
// - After a definite refusal, no version may make the change, unless another command asked for it
//   too.
//
// Operators rely on these answers: for example, they edit a service's data once it is reported as
// stopped. We compare each answer with the versions that the agents write to disk.
// expected-effects.ts says which change each command asks for.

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
  /** The history of each cluster, by cluster id. */
  readonly #histories = new Map<string, History>();
  /** Each host's unanswered commands, by ticket number. */
  readonly #unanswered = new Map<
    Host,
    Map<number, { readonly issued: IssuedCommand; readonly history: History }>
  >();

  constructor(world: World) {
    this.#world = world;
  }

  started(host: Host): void {
    this.#unanswered.set(host, new Map());
  }

  stepped(host: Host, input: Input, effects: readonly Effect[]): string | null {
    if (input.kind === 'command') this.#trackCommand(host, input.ticket, input.command);
    for (const effect of effects) {
      const problem = this.#checkEffect(host, effect);
      if (problem !== null) return problem;
    }
    return null;
  }

  /** Starts to track a command, if it asks for a change of the cluster state. */
  #trackCommand(host: Host, ticket: number, command: Command): void {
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
    const referenceHosts = expected.needsCurrentClusterState
      ? this.#world.hosts.filter(({ process }) => process?.node.clusterId === clusterId)
      : [host];
    const fromVersion = Math.max(...referenceHosts.map(versionOf));
    const issued = {
      host,
      command,
      expected,
      fromVersion,
      lastVersion: Number.POSITIVE_INFINITY,
      refusal: null,
    };
    history.commands.push(issued);
    this.#unanswered.get(host)!.set(ticket, { issued, history });
  }

  /** Adds a disk write or a command's result to the history, and returns the violation, if any. */
  #checkEffect(host: Host, effect: Effect): string | null {
    if (effect.kind === 'persist') {
      const { clusterId, clusterState } = effect.state;
      return clusterId === null || clusterState === null
        ? null
        : this.#historyOf(clusterId).addClusterState(clusterState);
    }
    if (effect.kind !== 'command-result') return null;
    const unanswered = this.#unanswered.get(host)!;
    const answered = unanswered.get(effect.ticket);
    unanswered.delete(effect.ticket);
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
  /**
   * The oldest version that can confirm the command. This is the agent's own version when the
   * command was issued. With `needsCurrentClusterState`, it is the newest version that any agent in
   * the cluster had then.
   */
  readonly fromVersion: number;
  /**
   * The last version in which the command may take effect, or 0 if it must have no effect. It is
   * Infinity until an answer limits it.
   */
  lastVersion: number;
  /** The error code if the command was definitely refused, and otherwise null. */
  refusal: string | null;
}

/**
 * The commands and the decided cluster states of one cluster. We record each version only once,
 * since cluster-states.ts checks that all disks agree on it.
 */
class History {
  readonly commands: IssuedCommand[] = [];
  readonly #clusterStates = new Map<number, ClusterState>();
  #newestVersion = 0;
  /**
   * The `done` answers that we can't check yet. An agent uses a version before writing it to disk
   * (R5), so an answer can come before we have seen its version.
   */
  #uncheckedDoneAnswers: { readonly issued: IssuedCommand; readonly version: number }[] = [];

  /**
   * Returns the id of the member that had this name in `version`. If `version` hasn't been written
   * yet, we look in the newest version that has.
   */
  idOf(name: string, version: number): NodeId | undefined {
    const clusterState = this.#clusterStates.get(Math.min(version, this.#newestVersion));
    return (
      clusterState &&
      [...clusterState.sessions, ...clusterState.voters].find((member) => member.name === name)?.id
    );
  }

  /** Records a version that a node is writing. Returns the violation that it reveals, or null. */
  addClusterState(clusterState: ClusterState): string | null {
    if (this.#clusterStates.has(clusterState.version)) return null;
    this.#clusterStates.set(clusterState.version, clusterState);
    this.#newestVersion = Math.max(this.#newestVersion, clusterState.version);
    return this.#checkDoneAnswers() ?? this.#findRefusedChange(clusterState.version);
  }

  /**
   * Records the answer to a command, and returns the violation that it reveals, or null. `version`
   * is the version of the cluster state that the agent held when it answered.
   */
  addAnswer(issued: IssuedCommand, result: CommandResult, version: number): string | null {
    if (result.kind === 'done') {
      if (issued.expected.isCompareAndSet) issued.lastVersion = version;
      this.#uncheckedDoneAnswers.push({ issued, version });
      return this.#checkDoneAnswers();
    }
    // The change may still happen after these two errors, so they aren't definite refusals.
    // `not-confirmed` means that no majority answered, and `leaving` that a leave was interrupted.
    if (
      result.code === 'not-confirmed' ||
      (result.code === 'leaving' && issued.command.kind === 'leave')
    ) {
      return null;
    }
    issued.refusal = result.code;
    // `conflict` can also mean that the change was made and then overwritten, so it only rules out
    // later versions. Any other refusal rules out all versions.
    issued.lastVersion = result.code === 'conflict' ? version : 0;
    for (
      let laterVersion = issued.fromVersion + 1;
      laterVersion <= this.#newestVersion;
      laterVersion++
    ) {
      const problem = this.#findRefusedChange(laterVersion);
      if (problem !== null) return problem;
    }
    return null;
  }

  /**
   * Checks the `done` answers whose version has been written by now. Describes the first false one,
   * or returns null.
   */
  #checkDoneAnswers(): string | null {
    const due = this.#uncheckedDoneAnswers.filter(({ version }) => version <= this.#newestVersion);
    this.#uncheckedDoneAnswers = this.#uncheckedDoneAnswers.filter(
      (answer) => !due.includes(answer),
    );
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

  /**
   * Returns a violation if this version carries out a refused command, or else null. The change is
   * allowed if another command can account for it.
   */
  #findRefusedChange(version: number): string | null {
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
