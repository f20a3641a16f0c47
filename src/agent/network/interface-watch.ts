// Watches the network interfaces of this host. If the address that we advertise to other hosts (see
// advertise.ts) stops working, `AddressWatch` picks another. `LinkWatch` reports when our interface
// is down.

import { isIP } from 'node:net';
import { OperationalError } from '../../base/errors.ts';
import type { WrongAddressEvidence } from '../../membership/index.ts';
import { type Address, hostOf } from '../../quorum/index.ts';
import { isLoopbackHost } from '../../settings/endpoint.ts';
import type { Problem } from '../context.ts';
import type { ProblemCode } from '../problems/problem-codes.ts';
import type { Advertised, InterfaceAddress } from './advertise.ts';

const POLL_INTERVAL_MS = 2000;
const ROUTE_CHECK_INTERVAL_MS = 30_000;

export interface AddressWatchDependencies {
  /** Whether we may change our address. False if the operator configured a fixed one. */
  readonly mayMove: boolean;
  /** The hosts in the `join` setting. */
  readonly seeds: readonly string[];
  readonly advertised: () => Address;
  /** Returns a peer's complaint that it can't reach our address, or null if there is none. */
  readonly wrongAddress: () => WrongAddressEvidence | null;
  readonly interfaceOf: (address: Address) => string | null;
  readonly hasAddress: (address: Address) => Promise<boolean>;
  readonly isSourceToSeeds: (address: Address) => Promise<boolean>;
  /** Returns the address that an agent would choose if it started now, with these seeds. */
  readonly chooseAddress: (seeds: readonly string[]) => Promise<Advertised>;
  readonly moveTo: (to: Advertised) => void;
  /** Called when the address disappears from this host. */
  readonly onLost: (address: Address) => void;
  readonly after: (ms: number, callback: () => void) => () => void;
}

/**
 * Moves this agent to another address in two cases:
 * - DHCP has replaced our address with another on the same interface.
 * - A peer complains that it can't reach our address (membership/spreading/address-check.ts). That
 *   can happen when a VPN comes up after the agent has started.
 *
 * We never move just because routes or DNS have changed. During a network repair, they can point to
 * the wrong interface, such as the uplink or docker0. We do trust the route to a peer that
 * complains, since its complaint has just reached us.
 *
 * Suppose hosts A and B both start before their VPN, and advertise the addresses of their uplinks.
 * If they can reach each other there, neither complains. Each host then keeps its address, and only
 * tells the operator about the VPN address (`alternative`).
 */
export class AddressWatch {
  readonly #deps: AddressWatchDependencies;
  /** The interface that had our address when we chose it, or null if none had it. */
  #interfaceName: string | null;
  /** Whether our address was missing from this host at the last poll. */
  #isLost = false;
  #alternative: { readonly from: Address; readonly to: Address } | null = null;

  constructor(deps: AddressWatchDependencies) {
    this.#deps = deps;
    this.#interfaceName = deps.interfaceOf(deps.advertised());
  }

  start(): void {
    const { mayMove, seeds, after } = this.#deps;
    if (!mayMove) return;
    after(POLL_INTERVAL_MS, () => void this.#poll());
    if (seeds.length > 0) after(ROUTE_CHECK_INTERVAL_MS, () => void this.#checkRoutes());
  }

  /**
   * Our address on the route to the seeds, if we advertise a different one. Null if the two match,
   * if we don't know the route, or while the advertised address is lost.
   */
  get alternative(): Address | null {
    const isCurrent = this.#alternative?.from === this.#deps.advertised() && !this.#isLost;
    return isCurrent ? this.#alternative!.to : null;
  }

  /** Updates `alternative`, and schedules the next check. */
  async #checkRoutes(): Promise<void> {
    const { advertised, isSourceToSeeds, seeds, after } = this.#deps;
    const from = advertised();
    const to = (await isSourceToSeeds(from)) ? from : (await this.#chooseToward(seeds))?.address;
    this.#alternative = to === undefined || to === from ? null : { from, to };
    after(ROUTE_CHECK_INTERVAL_MS, () => void this.#checkRoutes());
  }

  /** Reports a lost address, moves to a better one if there is any, and schedules the next poll. */
  async #poll(): Promise<void> {
    const { advertised, hasAddress, interfaceOf, moveTo, onLost } = this.#deps;
    const address = advertised();
    const isLost = !(await hasAddress(address));
    if (isLost && !this.#isLost) onLost(address);
    this.#isLost = isLost;
    const better = await this.#findBetterAddress();
    if (better !== null && better.address !== address) {
      this.#interfaceName = interfaceOf(better.address);
      moveTo(better);
    }
    this.#deps.after(POLL_INTERVAL_MS, () => void this.#poll());
  }

  /** Returns the address that we should advertise, or null if we have found no better one. */
  async #findBetterAddress(): Promise<Advertised | null> {
    const { seeds, wrongAddress } = this.#deps;
    const complaint = wrongAddress();
    if (complaint === null) {
      const next = this.#isLost ? await this.#chooseToward(seeds) : null;
      return next !== null && this.#isReplacement(next.address) ? next : null;
    }
    const address = (await this.#chooseToward([complaint.peer]))?.address;
    if (address === undefined) return null;
    // Peer A might reach only one of our addresses, and peer B only another. If we followed each
    // complaint, we would move back and forth. So while our address works for some peer, we only
    // move to the address that is on the route to the seeds.
    const isContested = complaint.worksForOthers && !this.#isLost;
    if (isContested && (await this.#chooseToward(seeds))?.address !== address) return null;
    return { address, reason: `the agent at ${complaint.peer} can't reach the previous one` };
  }

  /**
   * Whether `address` can replace our lost address. The two must have the same interface and IP
   * version. Otherwise, a DHCP outage would move us to the interface's IPv6 address.
   */
  #isReplacement(address: Address): boolean {
    const { advertised, interfaceOf } = this.#deps;
    const isSameFamily = isIP(hostOf(address)) === isIP(hostOf(advertised()));
    return isSameFamily && interfaceOf(address) === this.#interfaceName;
  }

  /**
   * Returns our address on the route to these hosts, or null if there is no usable route. If
   * `hosts` is empty, we choose as an agent without seeds would.
   */
  async #chooseToward(hosts: readonly string[]): Promise<Advertised | null> {
    try {
      const chosen = await this.#deps.chooseAddress(hosts);
      return chosen.isGuess ? null : chosen;
    } catch (thrown) {
      if (thrown instanceof OperationalError) return null;
      throw thrown;
    }
  }
}

/** The symptoms of a lost link. We hide these problems while our own link is down. */
const UNREACHABLE_CODES: ReadonlySet<ProblemCode> = new Set([
  'waiting-for-seeds',
  'alone',
  'cut-off',
  'no-majority',
  'members-unreachable',
]);

/**
 * Detects a lost link. Node only lists interfaces that are up and have a carrier, so we remember
 * the name of our interface and notice when it disappears from the list.
 */
export class LinkWatch {
  readonly #boundHost: string | null;
  readonly #interfaces: () => readonly InterfaceAddress[];
  /** The IP address that we advertised when we last listed the interfaces. */
  #lastCheckedHost: string | null = null;
  #interfaceName: string | null = null;

  constructor(boundHost: string | null, interfaces: () => readonly InterfaceAddress[]) {
    this.#boundHost = boundHost;
    this.#interfaces = interfaces;
  }

  /**
   * Checks the link of our IP address `host`. If the link is up, returns `otherProblems` unchanged.
   * If it is down, adds a `no-carrier` problem and removes the problems in `UNREACHABLE_CODES`.
   */
  problems(host: string, otherProblems: readonly Problem[]): readonly Problem[] {
    // On Linux all addresses in 127.0.0.0/8 work, but only 127.0.0.1 is listed.
    if (isLoopbackHost(host)) return otherProblems;
    // Listing the interfaces is slow on a host with many containers. So once we have looked up this
    // address, we only look again if members are unreachable.
    const hasSymptoms = otherProblems.some(({ code }) => UNREACHABLE_CODES.has(code));
    if (host === this.#lastCheckedHost && !hasSymptoms) return otherProblems;
    this.#lastCheckedHost = host;
    const interfaces = this.#interfaces();
    this.#interfaceName =
      interfaces.find((address) => address.host === host)?.interfaceName ?? this.#interfaceName;
    const name = this.#interfaceName;
    if (interfaces.some(({ interfaceName }) => interfaceName === name)) return otherProblems;
    // We have never seen this address on an interface, and aren't bound to it. So we assume that it
    // belongs to a NAT router, whose link we can't check.
    if (name === null && host !== this.#boundHost) return otherProblems;
    const problem: Problem = {
      code: 'no-carrier',
      message: `${name ?? 'the interface'} is down, has no carrier, or has lost its address: nobody can reach this agent at ${host}`,
      hint: 'check the cable, the virtual switch, the VPN or DHCP: ip -brief address',
    };
    return [problem, ...otherProblems.filter(({ code }) => !UNREACHABLE_CODES.has(code))];
  }
}
