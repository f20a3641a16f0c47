// The network between each pair of hosts and for each direction: lost, late and repeated packets, and cuts.
// A fault applies to all pairs (from, to) of two sets of hosts. A partition consists of two faults. Faults add up, and end independently.
// support/memory-network.ts moves the bytes; this file decides when.

import type { Address, Random } from '../../../src/core/index.ts';

/** The latency of the healthy network. With a range, packets overtake each other. */
export interface Latency {
  readonly fromMs: number;
  readonly toMs: number;
}

export const LAN_LATENCY: Latency = { fromMs: 0.1, toMs: 1.2 };

/** What a fault does not affect: a firewall may block only one kind of packet. */
export type Spared = 'nothing' | 'datagrams' | 'streams';

export interface LinkFault {
  readonly spares: Spared;
  /** Contains 1 at the index of each affected sender. `to` is the same for receivers. */
  readonly from: Uint8Array;
  readonly to: Uint8Array;
  /** The probability that a packet is lost. 1 is a cut. */
  readonly loss: number;
  /** The maximum additional delay of each packet. */
  readonly delayMsMax: number;
  /** The probability that a packet arrives twice. */
  readonly duplication: number;
  /** Lost packets. They arrive when the fault ends. */
  readonly held?: Captured[];
}

/** A recorded datagram. */
export interface Captured {
  readonly from: Address;
  readonly to: Address;
  readonly bytes: Uint8Array;
}

/** The time until TCP repeats a lost packet. After several losses in a row, the connection fails. */
const RETRANSMIT_MS = 200;
const RETRANSMITS_MAX = 6;

export class LinkPolicy {
  readonly #random: Random;
  readonly #latency: Latency;
  readonly #hostOf = new Map<Address, number>();
  #faults: readonly LinkFault[] = [];
  readonly #captured: Captured[] = [];
  #captureMax = 0;
  /** Called for each datagram that leaves a host. */
  onSent: ((from: Address) => void) | null = null;
  #captureEvery = 1;
  #seenCount = 0;
  /** Until this time, recorded packets can arrive, including packets that were lost before. */
  replayedUntilMs = 0;
  /** The number of times that a fault has started or ended. */
  changeCount = 0;
  /** Called after each of them. */
  onChange: (() => void) | null = null;
  // These arrays are reused, because the caller reads the delays before the next call.
  readonly #lost: readonly number[] = [];
  readonly #once: number[] = [0];
  readonly #twice: number[] = [0, 0];

  constructor(random: Random, latency: Latency) {
    this.#random = random;
    this.#latency = latency;
  }

  /** Assigns this address to a host. Packets to an unassigned address are lost. */
  place(address: Address, host: number): void {
    this.#hostOf.set(address, host);
  }

  remove(address: Address): void {
    this.#hostOf.delete(address);
  }

  add(fault: LinkFault): void {
    this.changeCount += 1;
    this.#faults = [...this.#faults, fault];
    this.onChange?.();
  }

  heal(fault: LinkFault): void {
    this.changeCount += 1;
    this.#faults = this.#faults.filter((other) => other !== fault);
    this.onChange?.();
  }

  get isWhole(): boolean {
    return this.#faults.length === 0;
  }

  isCut(from: number, to: number): boolean {
    return this.#faults.some((fault) => fault.loss >= 1 && fault.spares === 'nothing' && fault.from[from] === 1 && fault.to[to] === 1);
  }

  /** Starts to record every n-th packet, for replays. Keeps the newest `countMax`. */
  capture(countMax: number, every: number): void {
    this.#captureMax = countMax;
    this.#captureEvery = every;
  }

  get captured(): readonly Captured[] {
    return this.#captured;
  }

  /** Returns the delay of each copy that arrives. Empty if the datagram is lost. */
  datagram(from: Address, to: Address, bytes?: Uint8Array): readonly number[] {
    const random = this.#random;
    this.onSent?.(from);
    if (this.#captureMax > 0 && bytes !== undefined && ++this.#seenCount % this.#captureEvery === 0)
      // slice() of a Buffer makes no copy, and the sender reuses its buffer.
      this.#captured[(this.#seenCount / this.#captureEvery - 1) % this.#captureMax] = { from, to, bytes: new Uint8Array(bytes) };
    let delayMs = random.between(this.#latency.fromMs, this.#latency.toMs);
    let isDoubled = false;
    if (this.#faults.length > 0) {
      const fromHost = this.#hostOf.get(from);
      const toHost = this.#hostOf.get(to);
      if (fromHost === undefined || toHost === undefined) return this.#lost;
      for (let i = 0; i < this.#faults.length; i++) {
        const fault = this.#faults[i]!;
        if (fault.from[fromHost] !== 1 || fault.to[toHost] !== 1 || fault.spares === 'datagrams') continue;
        if (fault.loss > 0 && this.#random.chance(fault.loss)) {
          if (bytes !== undefined) fault.held?.push({ from, to, bytes: new Uint8Array(bytes) });
          return this.#lost;
        }
        if (fault.delayMsMax > 0) delayMs += random.unit() * fault.delayMsMax;
        if (fault.duplication > 0 && random.chance(fault.duplication)) isDoubled = true;
      }
    }
    if (isDoubled) {
      this.#twice[0] = delayMs;
      this.#twice[1] = delayMs + random.unit() * (delayMs + 10);
      return this.#twice;
    }
    this.#once[0] = delayMs;
    return this.#once;
  }

  /** Returns the delay of one direction of a TCP exchange. Null if packets are blocked in either direction. */
  exchange(from: Address, to: Address): number | null {
    const fromHost = this.#hostOf.get(from);
    const toHost = this.#hostOf.get(to);
    if (fromHost === undefined || toHost === undefined) return null;
    let delayMs = this.#random.between(this.#latency.fromMs, this.#latency.toMs);
    for (let i = 0; i < this.#faults.length; i++) {
      const fault = this.#faults[i]!;
      const isOnWay = fault.from[fromHost] === 1 && fault.to[toHost] === 1;
      const isOnWayBack = fault.from[toHost] === 1 && fault.to[fromHost] === 1;
      if ((!isOnWay && !isOnWayBack) || fault.spares === 'streams') continue;
      delayMs += this.#random.unit() * fault.delayMsMax;
      let tries = 0;
      while (fault.loss > 0 && this.#random.chance(fault.loss)) {
        if (++tries > RETRANSMITS_MAX) return null;
        delayMs += RETRANSMIT_MS * tries;
      }
    }
    return delayMs;
  }
}

/** Converts a list of hosts to the form that faults use. */
export function hostMask(hosts: readonly number[], hostCount: number): Uint8Array {
  const mask = new Uint8Array(hostCount);
  for (const host of hosts) mask[host] = 1;
  return mask;
}
