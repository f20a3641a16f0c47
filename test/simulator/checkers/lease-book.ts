// Records which hosts have a lease, and until when. It reads each node after each step. Between two steps, a lease can only expire, so one
// reading is enough. `isQuorate` and `isLeader` ask the node again for the exact time.

import type { Input } from '../../../src/core/index.ts';
import type { Host } from '../world/host.ts';

export interface Lease {
  readonly hostIndex: number;
  id: string;
  sessionNumber: number;
  /** The run of the host, because a restarted process is another one. */
  run: number;
  /** On the clock of the simulation; in the past if there is no lease. */
  untilMs: number;
  /** As read after the last step. */
  remainingMs: number;
  /** The patience in the record of the host. */
  patienceMs: number;
  isLeader: boolean;
  /** The last step moved its end to later. */
  isRenewed: boolean;
  /** The epoch of the current record. It changes when the disk has written it. 0 without a record. */
  epoch: number;
}

export interface ClockedWorld {
  readonly nowMs: number;
  readonly hosts: readonly Host[];
  readonly patienceMsMax: number;
}

export class LeaseBook {
  readonly #world: ClockedWorld;
  readonly #leases: Lease[] = [];
  /** The leaders at the last reading, so that a check does not have to search all hosts. */
  readonly #leading = new Set<Lease>();

  constructor(world: ClockedWorld) {
    this.#world = world;
  }

  of(host: Host): Lease {
    let lease = this.#leases[host.index];
    if (lease === undefined) {
      lease = {
        hostIndex: host.index,
        id: '',
        sessionNumber: 0,
        run: 0,
        untilMs: Number.NEGATIVE_INFINITY,
        remainingMs: 0,
        patienceMs: 0,
        isLeader: false,
        isRenewed: false,
        epoch: 0,
      };
      this.#leases[host.index] = lease;
    }
    return lease;
  }

  /** All hosts except this one that may lead at this moment. */
  *othersLeading(host: Host): Iterable<Lease> {
    for (const lease of this.#leading) if (lease.hostIndex !== host.index && lease.untilMs > this.#world.nowMs) yield lease;
  }

  /** Call this after each step of a node. */
  read(host: Host, input: Input): void {
    const node = host.process?.node;
    const lease = this.of(host);
    if (node === undefined) return;
    const now = host.clock.nowMs();
    const bootMs = host.clock.bootMs();
    const patience = this.#world.patienceMsMax > 0 ? node.patience(now, bootMs) : null;
    // Commands get no more than T_fence of it at a time.
    const grantedMs = node.leaseRemainingMs(now, bootMs);
    const remainingMs = grantedMs > 0 && patience !== null ? patience.leaseMs : grantedMs;
    lease.patienceMs = patience?.ms ?? 0;
    const untilMs = remainingMs > 0 ? this.#world.nowMs + remainingMs / host.clock.rate : Number.NEGATIVE_INFINITY;
    const isSame = lease.id === node.id && lease.sessionNumber === node.sessionNumber && lease.run === host.startCount;
    if (input.kind === 'persisted' || !isSame) lease.epoch = node.record?.epoch ?? 0;
    lease.isRenewed = untilMs > (isSame ? lease.untilMs + 1e-6 : 0);
    lease.id = node.id;
    lease.sessionNumber = node.sessionNumber;
    lease.run = host.startCount;
    lease.remainingMs = remainingMs;
    lease.untilMs = untilMs;
    this.#setLeader(lease, remainingMs > 0 && node.leader(now, bootMs)?.isSelf === true);
  }

  ended(host: Host): void {
    const lease = this.of(host);
    lease.untilMs = Number.NEGATIVE_INFINITY;
    lease.remainingMs = 0;
    lease.isRenewed = false;
    this.#setLeader(lease, false);
  }

  /** Asks the node now, like any program on that host. */
  isQuorate(lease: Lease): boolean {
    const host = this.#world.hosts[lease.hostIndex];
    const node = host?.process?.node;
    return host !== undefined && node !== undefined && !host.isSuspended && node.isQuorate(host.clock.nowMs(), host.clock.bootMs());
  }

  isLeader(lease: Lease): boolean {
    const host = this.#world.hosts[lease.hostIndex];
    const node = host?.process?.node;
    return (
      host !== undefined && node !== undefined && !host.isSuspended && node.leader(host.clock.nowMs(), host.clock.bootMs())?.isSelf === true
    );
  }

  #setLeader(lease: Lease, isLeader: boolean): void {
    if (lease.isLeader === isLeader) return;
    lease.isLeader = isLeader;
    if (isLeader) this.#leading.add(lease);
    else this.#leading.delete(lease);
  }
}
