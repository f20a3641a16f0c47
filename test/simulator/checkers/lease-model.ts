// I4, I6 and I8: a simple second implementation of the lease, with the packets that ack-ledger.ts has recorded. A node may be quorate if a
// majority has acknowledged counters that this run sent within T_fence. No packet extends a lease beyond its time of sending + T_fence. Two
// nodes that are quorate under consecutive epochs have a common voter.
// This is checked when a step has renewed a lease. Between steps, leases only get older.

import { CLOCK_RESOLUTION_MS, type Effect, type Envelope, type Input, type Timings } from '../../../src/core/index.ts';
import type { Host } from '../world/host.ts';
import { AckLedger } from './ack-ledger.ts';
import type { CheckedWorld, Checker } from './checker.ts';
import { taggedEnvelope } from './emitted.ts';
import type { Records } from './records.ts';

/** The resolution of the uptime. */
const ROUNDING_MS = CLOCK_RESOLUTION_MS + 1e-3;

export class LeaseModel implements Checker {
  readonly rule = 'I4-I6-I8-leases-stand-on-acks';
  readonly #world: CheckedWorld;
  readonly #records: Records;
  readonly #timings: Timings;
  readonly #ledger: AckLedger;

  constructor(world: CheckedWorld, records: Records, timings: Timings) {
    this.#world = world;
    this.#records = records;
    this.#timings = timings;
    this.#ledger = new AckLedger(records, (host) => this.#leaseMsOf(host));
  }

  stepped(host: Host, _input: Input, effects: readonly Effect[]): string | null {
    for (let i = 0; i < effects.length; i++) {
      const effect = effects[i]!;
      if (effect.kind !== 'send') continue;
      const envelope = taggedEnvelope(effect);
      if (envelope === null) continue;
      if (envelope.message.kind === 'heartbeat') this.#ledger.noteEmission(host, envelope);
      this.#hear(host, envelope);
    }
    const lease = this.#world.leases.of(host);
    this.#ledger.noteEpoch(host, host.process?.node.clusterId ?? null, lease.epoch);
    return lease.isRenewed ? this.#judge(host, lease.remainingMs, lease.epoch) : null;
  }

  #hear(host: Host, { message, sender }: Envelope): void {
    if (message.kind === 'ack') this.#ledger.noteAck(host.identity.id, message);
    else if (message.kind === 'relayed' && message.originSender.lo === sender.lo && message.originSender.hi === sender.hi) {
      const { inner } = message;
      if (inner.kind === 'ack') this.#ledger.noteAck(host.identity.id, inner);
    }
  }

  #judge(host: Host, remainingMs: number, epoch: number): string | null {
    const cluster = host.process?.node.clusterId ?? null;
    if (epoch === 0 || cluster === null) return 'is quorate and has no record';
    let bestMs = this.#allowedMs(host, cluster, epoch);
    // The record of the next epoch may be decided, and not yet on the disk of this host.
    for (const beside of [epoch - 1, epoch + 1])
      if (remainingMs > bestMs + ROUNDING_MS) bestMs = Math.max(bestMs, this.#allowedMs(host, cluster, beside));
    if (remainingMs > bestMs + ROUNDING_MS) {
      const due = bestMs === Number.NEGATIVE_INFINITY ? 'no majority ever acked this run' : `its acks allow ${bestMs.toFixed(1)} ms`;
      return `claims a lease for ${remainingMs.toFixed(1)} ms, and ${due}`;
    }
    return (
      this.#disjoint(host, cluster, epoch) ??
      this.#disjoint(host, cluster, epoch, epoch - 1) ??
      this.#disjoint(host, cluster, epoch, epoch + 1)
    );
  }

  #allowedMs(host: Host, cluster: string, epoch: number): number {
    return this.#leaseMsOf(host) - this.#ledger.majorityAgeMs(host, cluster, epoch);
  }

  #leaseMsOf(host: Host): number {
    return this.#timings.fenceMs + this.#world.leases.of(host).patienceMs;
  }

  /** I4: all quorate agents are in the same epoch or in two consecutive ones, and their majorities share a voter. */
  #disjoint(host: Host, cluster: string, epoch: number, own = epoch): string | null {
    for (const [theirs, hosts] of this.#ledger.standing) {
      // Any two majorities share a voter.
      if (theirs === own || (Math.abs(own - theirs) === 1 && this.#records.doMajoritiesMeet(cluster, own, theirs))) continue;
      if (!this.#ledger.isLeased(host, cluster, own)) return null;
      for (const index of hosts) {
        const other = this.#world.hosts[index]!;
        if (other === host || !this.#isQuorateUnder(other, cluster, theirs)) continue;
        const lease = this.#world.leases.of(other);
        // Hosts in the same epoch can have leases under the same two epochs.
        if (lease.epoch === epoch || lease.untilMs <= this.#world.nowMs || !this.#world.leases.isQuorate(lease)) continue;
        if (Math.abs(own - theirs) > 1) return `is quorate in epoch ${own}, and ${other.name} in epoch ${theirs}`;
        const acking = this.#ledger.ackers(host, cluster, own);
        if (!this.#ledger.ackers(other, cluster, theirs).some((voter) => acking.includes(voter)))
          return `is quorate in epoch ${own}, ${other.name} in epoch ${theirs}, and no voter acks both`;
      }
    }
    return null;
  }

  #isQuorateUnder(other: Host, cluster: string, epoch: number): boolean {
    const theirs = other.process?.node.clusterId ?? null;
    const held = this.#world.leases.of(other).epoch;
    if (theirs === null || (epoch !== held && epoch !== held - 1)) this.#ledger.dismiss(other, epoch);
    else if (this.#ledger.isLeased(other, theirs, epoch)) return theirs === cluster;
    // The voters of this epoch may become known later.
    else if (this.#records.votersOf(theirs, epoch) !== undefined) this.#ledger.dismiss(other, epoch);
    return false;
  }
}
