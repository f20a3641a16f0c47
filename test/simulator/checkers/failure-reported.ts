// Invariant L2 (src/quorum/RULES.md): when a process crashes, every member reports it as failed
// within T_fail plus the time for one decision. T_fail is how long the voters wait before they
// declare a silent host failed.
//
// After each kill, we wait for a `member-failed` event from every survivor. The time limit only
// applies if the cluster is otherwise healthy:
//
// - The network is intact.
// - The survivors are quorate, hold the same cluster state, and list the victim.
// - A majority of the voters survives.
//
// Any other fault, or the start of an agent, cancels the pending checks. A further crash doesn't,
// if it leaves the cluster healthy.

import {
  CLOCK_RATE_ERROR,
  type CoreEvent,
  extraWaitMs,
  type NodeId,
} from '../../../src/quorum/index.ts';
import type { Host, ProcessEnd } from '../world/host.ts';
import type { World } from '../world/world.ts';
import type { Checker } from './checker.ts';

/** The time that we allow to decide and spread a verdict, in base intervals (sixths of a lease). */
const DECISION_BASE_INTERVALS = 4;
const DECISION_MS_MIN = 2000;
/** We only check a crash if there was no fault for this long, plus the longest packet delay. */
const FAULT_FREE_MS = 3000;

interface Crash {
  readonly id: NodeId;
  readonly name: string;
  readonly sessionNumber: number;
  /** When the time limit began: at the kill, or at the latest change of the failover delay. */
  waitingSinceMs: number;
  /** The survivors that have yet to report the failure. */
  readonly yetToReport: Set<Host>;
}

export class FailureReported implements Checker {
  readonly rule = 'L2-crash-is-reported';
  readonly #world: World;
  #crashes: Crash[] = [];
  #lastFaultMs = 0;
  #seenLinkChangeCount = 0;

  constructor(world: World) {
    this.#world = world;
  }

  /** The time that the survivors have to report a crash, not counting any failover delay. */
  get #timeLimitMs(): number {
    const { failMsMax, longestTimings } = this.#world;
    return (
      failMsMax + Math.max(DECISION_MS_MIN, DECISION_BASE_INTERVALS * longestTimings.baseIntervalMs)
    );
  }

  started(): void {
    this.#cancelChecks();
  }

  ended(host: Host, end: ProcessEnd): string | null {
    const { nowMs } = this.#world;
    const survivors = this.#world.hosts.filter((other) => other.process !== null);
    if (
      end.kind !== 'killed' ||
      !this.#hasBeenFaultFree() ||
      !this.#areSurvivorsHealthy(survivors, host)
    ) {
      this.#cancelChecks();
      return null;
    }
    const { id, name } = host.identity;
    for (const crash of this.#crashes) crash.yetToReport.delete(host);
    this.#crashes.push({
      id,
      name,
      sessionNumber: this.#world.leases.of(host).sessionNumber,
      waitingSinceMs: nowMs,
      yetToReport: new Set(survivors),
    });
    return null;
  }

  onEvent(host: Host, event: CoreEvent): string | null {
    // A host may fence itself for a reason that we don't track, such as a clock jump. The cluster
    // is then no longer healthy, so the time limit doesn't apply.
    if (event.type === 'fenced') this.#cancelChecks();
    // A change of the failover delay restarts the voters' wait (R13).
    if (event.type === 'cluster-state-changed' && event.reason.includes('failover delay')) {
      for (const crash of this.#crashes) crash.waitingSinceMs = this.#world.nowMs;
    }
    if (event.type === 'member-failed') {
      for (const crash of this.#crashes) {
        if (crash.id === event.id && event.sessionNumber >= crash.sessionNumber) {
          crash.yetToReport.delete(host);
        }
      }
    }
    return null;
  }

  polled(): string | null {
    const { nowMs, links, hosts } = this.#world;
    const hasFault =
      !links.hasNoFaults ||
      links.changeCount !== this.#seenLinkChangeCount ||
      hosts.some(
        ({ process, isRunning, disk, cpuMsPerDatagram }) =>
          process !== null && (!isRunning || disk.health !== 'good' || cpuMsPerDatagram > 0),
      );
    this.#seenLinkChangeCount = links.changeCount;
    if (hasFault) this.#cancelChecks();
    for (const { name, waitingSinceMs, yetToReport } of this.#crashes) {
      const [pendingSurvivor] = yetToReport;
      const extraMs = extraWaitMs(this.#world.failoverDelayMsMax) / (1 - CLOCK_RATE_ERROR);
      if (pendingSurvivor !== undefined && nowMs > waitingSinceMs + this.#timeLimitMs + extraMs) {
        return `${pendingSurvivor.name} has not reported that ${name} failed, ${(nowMs - waitingSinceMs).toFixed(0)} ms after it was killed, bound ${this.#timeLimitMs.toFixed(0)} ms`;
      }
    }
    this.#crashes = this.#crashes.filter(({ yetToReport }) => yetToReport.size > 0);
    return null;
  }

  /** Records a fault, and drops the pending checks because their time limit no longer applies. */
  #cancelChecks(): void {
    this.#crashes = [];
    this.#lastFaultMs = this.#world.nowMs;
  }

  #hasBeenFaultFree(): boolean {
    return this.#world.nowMs - this.#lastFaultMs > FAULT_FREE_MS + this.#world.delayMsMax;
  }

  #areSurvivorsHealthy(survivors: readonly Host[], victim: Host): boolean {
    const { leases } = this.#world;
    const clusterState = survivors[0]?.process?.node.clusterState ?? null;
    if (clusterState === null || victim.hasCopiedState) return false;
    for (const other of survivors) {
      const node = other.process?.node;
      if (
        node === undefined ||
        node.clusterState?.version !== clusterState.version ||
        !leases.isQuorate(other)
      ) {
        return false;
      }
      const row = node.members(other.clock.nowMs()).find(({ id }) => id === victim.identity.id);
      if (
        row === undefined ||
        row.sessionNumber !== leases.of(victim).sessionNumber ||
        (row.state !== 'alive' && row.state !== 'suspect')
      ) {
        return false;
      }
    }
    const survivingVoters = clusterState.voters.filter(({ id }) =>
      survivors.some((other) => other.process?.node.id === id),
    );
    return survivingVoters.length > clusterState.voters.length / 2;
  }
}
