// Data for lease-model.ts, collected only from packets: when each run first sent each counter in a heartbeat, which voter acknowledged it
// under which epoch, and when each host started to use its epoch.
// `standing` reduces the number of hosts to compare. Acknowledgements only get older: a host without a majority under an epoch can only get
// one by a packet that is recorded here, which adds it to the set of that epoch again.

import type { Acknowledgement, Envelope } from '../../../src/core/index.ts';
import type { Host } from '../world/host.ts';
import type { Records } from './records.ts';

interface Said {
  readonly voter: string;
  epoch: number;
  counter: number;
  /** The session that the voter supports. */
  session: number;
}

/** All acknowledgements for one tag, and the host that uses it; -1 until it is known. */
interface Account {
  host: number;
  readonly said: Said[];
}

interface Emissions {
  readonly tagLo: number;
  readonly tagHi: number;
  readonly account: Account;
  readonly counters: number[];
  readonly monoMs: number[];
  readonly bootMs: number[];
}

interface Entered {
  readonly run: number;
  readonly epoch: number;
  readonly monoMs: number;
  readonly bootMs: number;
}

/** A lease depends on packets that were sent within T_fence, and each counter is sent once. */
const EMISSIONS_MAX = 600;

export class AckLedger {
  readonly #records: Records;
  readonly #leaseMsOf: (host: Host) => number;
  readonly #emissions: (Emissions | undefined)[] = [];
  readonly #accounts = new Map<number, Account>();
  /** When each host started to use its current epoch. */
  readonly #entered: (Entered | undefined)[] = [];
  readonly #clusters: (string | null | undefined)[] = [];
  readonly #standing = new Map<number, Set<number>>();
  readonly #ages: number[] = [];

  constructor(records: Records, leaseMsOf: (host: Host) => number) {
    this.#records = records;
    this.#leaseMsOf = leaseMsOf;
  }

  /** By epoch: every host that may have a majority of acknowledgements, and some that do not. */
  get standing(): ReadonlyMap<number, ReadonlySet<number>> {
    return this.#standing;
  }

  /** For a host without a majority: it cannot get one until the next recorded packet, unless its clocks jump. */
  dismiss(host: Host, epoch: number): void {
    if (host.clock.hasLeapt) return;
    const hosts = this.#standing.get(epoch);
    if (hosts?.delete(host.index) === true && hosts.size === 0) this.#standing.delete(epoch);
  }

  noteEmission(host: Host, { sender, counter }: Envelope): void {
    let emissions = this.#emissions[host.index];
    if (emissions === undefined || emissions.tagLo !== sender.lo || emissions.tagHi !== sender.hi) {
      const account = this.#accountOf(sender.lo);
      account.host = host.index;
      emissions = { tagLo: sender.lo, tagHi: sender.hi, account, counters: [], monoMs: [], bootMs: [] };
      this.#emissions[host.index] = emissions;
    }
    const { counters, monoMs, bootMs } = emissions;
    const last = counters[counters.length - 1];
    if (last !== undefined && counter <= last) return;
    counters.push(counter);
    monoMs.push(host.clock.nowMs());
    bootMs.push(host.clock.bootMs());
    if (counters.length > EMISSIONS_MAX) for (const column of [counters, monoMs, bootMs]) column.splice(0, EMISSIONS_MAX / 2);
    // An acknowledgement can be recorded before the counter was sent. It counts from now on.
    this.#mayStand(host.index);
  }

  /** Only one that supports a session extends a lease. */
  noteAck(voter: string, { tag, counter, epoch, session }: Acknowledgement): void {
    if (session === 0) return;
    const { host, said } = this.#accountOf(tag.lo);
    const known = find(said, voter, epoch);
    if (known === undefined) said.push({ voter, epoch, counter, session });
    else if (session > known.session || (session === known.session && counter > known.counter)) Object.assign(known, { counter, session });
    if (host >= 0) this.#mayStandUnder(host, epoch);
  }

  noteEpoch(host: Host, cluster: string | null, epoch: number): void {
    const { index, clock, startCount } = host;
    const entered = this.#entered[index];
    const isSame = entered?.epoch === epoch && entered.run === startCount;
    if (isSame && this.#clusters[index] === cluster) return;
    this.#clusters[index] = cluster;
    if (!isSame) this.#entered[index] = { run: startCount, epoch, monoMs: clock.nowMs(), bootMs: clock.bootMs() };
    this.#mayStand(index);
  }

  isLeased(host: Host, cluster: string, epoch: number): boolean {
    return this.majorityAgeMs(host, cluster, epoch) < this.#leaseMsOf(host);
  }

  /** The age of the newest counter that a majority of the voters of this epoch has acknowledged, on the clocks of the host. */
  majorityAgeMs(host: Host, cluster: string, epoch: number): number {
    const voters = this.#records.votersOf(cluster, epoch);
    if (voters === undefined) return Number.POSITIVE_INFINITY;
    const nowMs = host.clock.nowMs();
    const bootMs = host.clock.bootMs();
    const ages = this.#ages;
    ages.length = 0;
    for (let i = 0; i < voters.length; i++) {
      const age = this.#ackAgeMs(host, voters[i]!, epoch, nowMs, bootMs);
      // There are only a few, so insertion sort is fast enough.
      let place = ages.length;
      ages.push(age);
      for (; place > 0 && ages[place - 1]! > age; place--) ages[place] = ages[place - 1]!;
      ages[place] = age;
    }
    return ages[Math.floor(voters.length / 2)] ?? Number.POSITIVE_INFINITY;
  }

  ackers(host: Host, cluster: string, epoch: number): readonly string[] {
    const nowMs = host.clock.nowMs();
    const bootMs = host.clock.bootMs();
    const voters = this.#records.votersOf(cluster, epoch) ?? [];
    return voters.filter((voter) => this.#ackAgeMs(host, voter, epoch, nowMs, bootMs) <= this.#leaseMsOf(host));
  }

  #ackAgeMs(host: Host, voter: string, epoch: number, nowMs: number, bootMs: number): number {
    // A voter does not send packets to itself: it always acknowledges itself under the current epoch, and under the previous one until the
    // change.
    if (voter === host.identity.id) return this.#ownAckAgeMs(host, epoch, nowMs, bootMs);
    const emissions = this.#emissions[host.index];
    if (emissions === undefined) return Number.POSITIVE_INFINITY;
    const said = find(emissions.account.said, voter, epoch);
    if (said === undefined || said.session !== host.process?.node.sessionNumber) return Number.POSITIVE_INFINITY;
    const at = emissions.counters.lastIndexOf(said.counter);
    if (at < 0) return Number.POSITIVE_INFINITY;
    return Math.max(nowMs - emissions.monoMs[at]!, bootMs - emissions.bootMs[at]!);
  }

  #ownAckAgeMs(host: Host, epoch: number, nowMs: number, bootMs: number): number {
    const entered = this.#entered[host.index];
    if (entered === undefined || entered.run !== host.startCount || entered.epoch === epoch) return 0;
    return Math.max(nowMs - entered.monoMs, bootMs - entered.bootMs);
  }

  #accountOf(tagLo: number): Account {
    let account = this.#accounts.get(tagLo);
    if (account === undefined) {
      account = { host: -1, said: [] };
      this.#accounts.set(tagLo, account);
    }
    return account;
  }

  /** A host can have a lease under its current epoch and the previous one. */
  #mayStand(index: number): void {
    const epoch = this.#entered[index]?.epoch ?? 0;
    this.#mayStandUnder(index, epoch);
    this.#mayStandUnder(index, epoch - 1);
  }

  #mayStandUnder(index: number, epoch: number): void {
    // The first epoch is 1.
    if (epoch < 1) return;
    let hosts = this.#standing.get(epoch);
    if (hosts === undefined) {
      hosts = new Set();
      this.#standing.set(epoch, hosts);
    }
    hosts.add(index);
  }
}

function find(said: readonly Said[], voter: string, epoch: number): Said | undefined {
  for (let i = 0; i < said.length; i++) {
    const one = said[i]!;
    if (one.epoch === epoch && one.voter === voter) return one;
  }
  return undefined;
}
