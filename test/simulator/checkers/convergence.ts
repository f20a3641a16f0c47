// Invariant: once the faults stop, the member lists converge on the truth.
//
// A scene announces a *calm spell*: a period without faults, with a deadline in it. By that
// deadline, every agent must list exactly the running processes as alive, with the right address
// and *session* (a process's numbered right to run workloads). Once the lists have been right, we
// only check the number of members, and tolerate suspicions.
//
// Comparing rows costs more than counting them, so we only compare once the counts match.

import type { MemberRow } from '../../../src/quorum/index.ts';
import type { Host } from '../world/host.ts';
import type { World } from '../world/world.ts';
import type { Checker } from './checker.ts';
import type { PlannedCheck } from './planned-checks.ts';

/** A period without faults. The cluster has `withinMs`, counted from `fromMs`, to settle. */
export interface CalmSpell {
  readonly fromMs: number;
  readonly withinMs: number;
  readonly untilMs: number;
}

export function describeDeadline({ fromMs, withinMs, untilMs }: CalmSpell): string {
  const deadlineMs = fromMs + withinMs;
  return `by ${deadlineMs.toFixed(0)} ms, in a calm spell that ends at ${untilMs.toFixed(0)} ms`;
}

export class Convergence implements Checker {
  readonly rule = 'convergence';
  readonly #world: World;
  /** The announced spells. `convergedMs` is when all lists were first right, or null until then. */
  readonly #spells: {
    readonly spell: CalmSpell;
    readonly check: PlannedCheck;
    convergedMs: number | null;
  }[] = [];

  constructor(world: World) {
    this.#world = world;
  }

  add(spell: CalmSpell): void {
    const check = this.#world.plannedChecks.add(`convergence ${describeDeadline(spell)}`);
    this.#spells.push({ spell, check, convergedMs: null });
  }

  polled(): string | null {
    const nowMs = this.#world.nowMs;
    for (const progress of this.#spells) {
      const { spell } = progress;
      if (nowMs < spell.fromMs || nowMs > spell.untilMs) continue;
      const isOverdue = nowMs >= spell.fromMs + spell.withinMs;
      if (isOverdue) progress.check.outcome = 'made';
      if (progress.convergedMs !== null && !isOverdue) continue;
      const difference = this.#findDifference(progress.convergedMs === null);
      if (difference === null) progress.convergedMs ??= nowMs;
      else if (isOverdue) {
        const elapsedMs = nowMs - spell.fromMs;
        const convergedNote =
          progress.convergedMs === null
            ? ''
            : ` (it did agree after ${(progress.convergedMs - spell.fromMs).toFixed(0)} ms)`;
        return `${elapsedMs.toFixed(0)} ms after the last fault, bound ${spell.withinMs} ms: ${difference}${convergedNote}`;
      }
    }
    return null;
  }

  /**
   * Describes an error in some agent's list, or returns null. Without `shouldCompareRows`, only the
   * number of members is checked.
   */
  #findDifference(shouldCompareRows: boolean): string | null {
    const running = this.#world.hosts.filter(({ process }) => process !== null);
    for (const { name, process, clock } of running) {
      const { alive, suspect } = process!.node.counts(clock.nowMs());
      const deadCount =
        suspect === 0
          ? 0
          : process!.node
              .members(clock.nowMs())
              .filter((member) => this.#diedWithoutSession(member)).length;
      if (alive + suspect - deadCount !== running.length) {
        return `${name} counts ${alive} alive and ${suspect} suspect of ${running.length}`;
      }
    }
    if (!shouldCompareRows) return null;
    return (
      running.map((host) => this.#findWrongRow(host)).find((problem) => problem !== null) ?? null
    );
  }

  /**
   * Whether this row is a suspect that has died without a session. The voters declare a host failed
   * by ending its session, so a host without a session may stay suspect until it's forgotten.
   */
  #diedWithoutSession({ name, state, sessionNumber }: MemberRow): boolean {
    return (
      state === 'suspect' &&
      sessionNumber === 0 &&
      !this.#world.hosts.some((host) => host.name === name && host.process !== null)
    );
  }

  // Describes the first wrong row in this host's list, or returns null. The caller has already
  // checked the counts, so a list with no wrong row is also complete.
  #findWrongRow(host: Host): string | null {
    const members = host.process!.node.members(host.clock.nowMs());
    for (const member of members) {
      if (member.state === 'suspect' && !this.#diedWithoutSession(member)) {
        return `${host.name} suspects ${member.name}`;
      }
      if (member.state !== 'alive') continue;
      const subject = this.#world.identities.get(member.id);
      const node = subject?.goneSinceMs === null ? subject.host.process?.node : undefined;
      if (subject === undefined || node === undefined) {
        return `${host.name} shows ${member.name} alive, which is not running`;
      }
      if (member.sessionNumber !== node.sessionNumber) {
        return `${host.name} shows ${member.name} as ${member.sessionNumber}, but its session is ${node.sessionNumber}`;
      }
      if (member.address !== subject.host.address) {
        return `${host.name} shows ${member.name} at ${member.address}, but it is at ${subject.host.address}`;
      }
    }
    return null;
  }
}
