// Tracks one floating address (an IP address that moves with its service) from its first check
// until its removal, and plans the `ip` commands that add, renew and remove it.
// floating-addresses.ts runs the commands of all addresses together, in *batches*.
//
// We give the address a *lifetime* (`valid_lft`) that ends at about the same time as the lease, and
// keep renewing it. If this process dies or hangs, the kernel removes the address before another
// host may add it. There are two complications.
//
// First, the removal may be late. A lifetime only starts when `ip` runs, so a slow `ip` makes it
// end later. Also, the kernel may be up to a second late if another address has just changed. In
// the timing profiles that allow addresses, a takeover comes at least 1250 ms after the lease ends
// (T_stop plus T_lag in quorum/RULES.md). Both delays must fit into that time, so `ip` is killed
// after a timeout (kernel-deadline.ts). The longer the timeout, the shorter the lifetime has to be.
//
// Second, lifetimes are whole seconds. Rounding down could turn a lease of 3 s into a lifetime of
// 2 s. If the host then paused for 2.5 s, the service would survive, but its address would vanish.
// So we renew the address as soon as the lease is extended, when there is still room for a short
// timeout plus the full 3 s. Later renewals are skipped if they would shorten that lifetime.

import { DEADLINE_STEP_MS } from '../../run/deadline.ts';
import { sharedClockMs } from '../shared-clock.ts';
import { isPresent, isUsableNow, removalCommand, renewalCommands } from './ip-commands.ts';
import type { FloatingAddress } from './parse-address.ts';

/** How far a slow `ip` may push an address's lifetime past the end of the lease. */
const SLACK_MS = 250;
/** The usual timeout for `ip`. If the last run succeeded, a renewal may get a shorter timeout. */
export const IP_TIMEOUT_MS = 700;
/** The minimum timeout for a renewal after a successful run of `ip`. */
const QUICK_TIMEOUT_MS = 250;
/** Replaces `QUICK_TIMEOUT_MS` if every address has enough lifetime left for a retry. */
const RETRYABLE_TIMEOUT_MS = 150;
export const RENEW_EVERY_MS = 500;
/**
 * The renewal interval during IPv6's duplicate address detection, or if the lifetime is only 1 s.
 * At the usual interval, such a short lifetime could run out before a slow `ip` renews it.
 */
const RENEW_SOON_MS = 150;
export const RETRY_DELAY_MS = 50;
/** How long we wait for IPv6's duplicate address detection, which normally takes up to 2 s. */
const TENTATIVE_MS_MAX = 10_000;
/**
 * How many times we announce a newly added address to the local network. We repeat the announcement
 * because it may be lost, and because some hosts ignore it within a second of another change.
 */
const INITIAL_ANNOUNCEMENTS = 6;
/**
 * We announce the address again after this many renewals, or about every 10 s. Otherwise, a router
 * that missed the first announcements might cache the old host's MAC address for hours.
 */
const RENEWALS_PER_REMINDER = 10_000 / RENEW_EVERY_MS;

/** The part of an `AddressHold` that the service sees. */
export interface HeldAddress {
  /** Resolves once programs on this host can use the address, and rejects if it can't be added. */
  readonly added: Promise<void>;
  readonly isDropped: boolean;
  /** Renews the address at once if the lease has been extended. Call this often. */
  prolong(): void;
  /** Begins to remove the address. `isDropped` becomes true when it is gone. */
  drop(): void;
}

type Phase =
  /** We don't know yet whether we may add the address. */
  | 'checking'
  /** `ip` has yet to add it. */
  | 'adding'
  /** It is added, but IPv6's duplicate address detection has yet to pass. */
  | 'tentative'
  /** Programs can use it, and `added` has resolved. */
  | 'in-use'
  /** `ip` has yet to remove it. */
  | 'dropping'
  | 'dropped';

/** The `ip` commands for one address. They must take effect within `timeoutMs` or not at all. */
export type IpChange = { readonly commands: readonly string[]; readonly timeoutMs: number } & (
  | { readonly kind: 'remove' }
  | { readonly kind: 'renew'; readonly lifetimeS: number; readonly isUsable: boolean }
);

/**
 * Why `ip` has nothing to do for an address:
 * - `keep`: its current lifetime outlasts a new one.
 * - `wait`: we don't want it now, or too little of the lease is left.
 */
type NoChange = { readonly kind: 'keep' } | { readonly kind: 'wait' };

/** What floating-addresses.ts tells each address when it plans a batch. */
interface BatchFacts {
  /** Whether `hasTimeToRetry` is true for every address. */
  readonly canAllRetry: boolean;
  readonly isOnInterface: boolean;
}

/** A run of `ip` for one address. The lifetime began at some point during the run. */
interface IpRun {
  readonly lifetimeS: number;
  readonly startedAtMs: number;
  readonly endedAtMs: number;
  /** Whether the whole batch succeeded, which implies that `ip` finished within its timeout. */
  readonly didSucceed: boolean;
  /** Whether the address was usable before the run. Only then can the run add an IPv6 route. */
  readonly wasUsable: boolean;
}

const NO_RUN: IpRun = {
  lifetimeS: 0,
  startedAtMs: 0,
  endedAtMs: 0,
  didSucceed: false,
  wasUsable: false,
};

interface HoldDependencies {
  readonly leaseLeftMs: () => number;
  /** Called when an address that was in use could not be renewed. */
  readonly onLost: (reason: string) => void;
  /** Called when there may be something new for `ip` to do. */
  readonly onChange: () => void;
  /** Tells the neighbors that this host has the address. */
  readonly announce: () => void;
}

export class AddressHold implements HeldAddress {
  readonly address: FloatingAddress;
  readonly added: Promise<void>;
  readonly #deps: HoldDependencies;
  #resolveAdded: () => void = () => {};
  #rejectAdded: (reason: string) => void = () => {};
  #phase: Phase = 'checking';
  /** Whether the host has an address of its own in the same subnet. */
  #sharesSubnet = false;
  #lastRun = NO_RUN;
  #tentativeSinceMs: number | null = null;
  #renewalCount = 0;
  /**
   * When the lease ends, as `prolong` last saw it. `isNew` is true from an extension of the lease
   * until the next batch is planned.
   */
  #leaseExtension = { endsAtMs: 0, isNew: false };

  constructor(address: FloatingAddress, deps: HoldDependencies) {
    this.address = address;
    this.#deps = deps;
    this.added = new Promise((resolve, reject) => {
      this.#resolveAdded = resolve;
      this.#rejectAdded = (reason) => reject(new Error(reason));
    });
    this.added.catch(() => {});
  }

  get isDropped(): boolean {
    return this.#phase === 'dropped';
  }

  /** Whether the address should be on its interface. */
  get #isWanted(): boolean {
    return this.#phase === 'adding' || this.#phase === 'tentative' || this.#phase === 'in-use';
  }

  /** How soon this address needs the next batch. */
  get nextBatchInMs(): number {
    if (this.#phase === 'checking' || this.#phase === 'dropped') return RENEW_EVERY_MS;
    if (this.#phase === 'adding' || this.#phase === 'dropping') return RETRY_DELAY_MS;
    if (this.#leaseExtension.isNew) return 0;
    if (!this.#lastRun.didSucceed) return RETRY_DELAY_MS;
    if (this.#phase === 'tentative' || this.#lastRun.lifetimeS === 1) return RENEW_SOON_MS;
    return RENEW_EVERY_MS;
  }

  /** Whether the address would last until a retry if the next run of `ip` timed out. */
  get hasTimeToRetry(): boolean {
    if (this.#phase === 'checking') return true;
    const leftMs = lifetimeLeftMs(this.#lastRun, sharedClockMs());
    return this.#lastRun.didSucceed && leftMs.min > SLACK_MS + IP_TIMEOUT_MS;
  }

  /** Allows the address to be added, once its checks have passed. */
  approve(sharesSubnet: boolean): void {
    if (this.#phase === 'checking') this.#phase = 'adding';
    this.#sharesSubnet = sharesSubnet;
    this.#deps.onChange();
  }

  /** Gives up on the address because a check has failed, and rejects `added`. */
  refuse(reason: string): void {
    this.#phase = 'dropped';
    this.#rejectAdded(reason);
    this.#deps.onChange();
  }

  prolong(): void {
    const endsAtMs = sharedClockMs() + this.#deps.leaseLeftMs();
    if (endsAtMs < this.#leaseExtension.endsAtMs + DEADLINE_STEP_MS) return;
    this.#leaseExtension = { endsAtMs, isNew: true };
    this.#deps.onChange();
  }

  drop(): void {
    if (this.#phase === 'dropping' || this.#phase === 'dropped') return;
    this.#phase = this.#phase === 'checking' ? 'dropped' : 'dropping';
    this.#rejectAdded('the service has ended');
    this.#deps.onChange();
  }

  /** Returns the next step. Pass it to `recordPlan`, and if `ip` runs, to `recordResult`. */
  plan(batchFacts: BatchFacts): IpChange | NoChange {
    const sharesSubnet = this.#sharesSubnet;
    if (this.#phase === 'dropping') {
      const commands = [removalCommand(this.address, sharesSubnet)];
      return { kind: 'remove', commands, timeoutMs: IP_TIMEOUT_MS };
    }
    if (!this.#isWanted) return { kind: 'wait' };

    const renewal = planRenewal({
      ...batchFacts,
      isInUse: this.#phase === 'in-use',
      lastRun: this.#lastRun,
      leaseLeftMs: this.#deps.leaseLeftMs(),
      nowMs: sharedClockMs(),
    });
    if (renewal.kind !== 'renew') return renewal;
    const isUsable = isUsableNow(this.address);
    const seconds = renewal.lifetimeS;
    const commands = renewalCommands(this.address, { seconds, sharesSubnet, isUsable });
    return { ...renewal, isUsable, commands };
  }

  /**
   * Records that the plan is being carried out. A `keep` runs no `ip`, so any announcement that is
   * due is made here.
   */
  recordPlan(change: IpChange | NoChange): void {
    this.#leaseExtension.isNew = false;
    if (change.kind === 'keep') this.#announceIfDue();
    if (change.kind !== 'renew') return;
    const { lifetimeS, isUsable: wasUsable } = change;
    // Leave `didSucceed` as it is: `recordResult` needs the previous run's value.
    this.#lastRun = { ...this.#lastRun, lifetimeS, wasUsable, startedAtMs: sharedClockMs() };
  }

  /** Records the result of a run of `ip`. `failure` is the batch's error, or null on success. */
  recordResult(change: IpChange, failure: string | null): void {
    const didSucceed = failure === null;
    // Even a brief pause of the host can make `ip` time out. So if the previous run succeeded, we
    // retry instead of reporting this failure.
    const mayRetry = this.#lastRun.didSucceed;
    this.#lastRun = { ...this.#lastRun, didSucceed, endedAtMs: sharedClockMs() };

    // Even if the batch has failed, the commands for this address may have taken effect.
    if (change.kind === 'remove') {
      if (didSucceed || !isPresent(this.address)) this.#phase = 'dropped';
    } else if (didSucceed || isPresent(this.address)) {
      this.#onRenewed();
    } else if (!mayRetry) {
      this.reportMissing(failure);
    }
  }

  /**
   * Reports that `ip` can't put the address on its interface. Calls `onLost` if the address was in
   * use, and rejects `added` if it was still being added.
   */
  reportMissing(problem: string): void {
    if (!this.#isWanted) return;
    const reason = `cannot keep ${this.address.ip} on ${this.address.device}: ${problem}`;
    if (this.#phase === 'in-use') this.#deps.onLost(reason);
    else this.#rejectAdded(reason);
  }

  /**
   * Moves the address to `in-use` after a renewal. A new IPv6 address must have been usable before
   * `ip` ran, since that run otherwise left out any route that the address needs.
   */
  #onRenewed(): void {
    if (!this.#isWanted) return;
    if (this.#phase !== 'in-use' && !this.#lastRun.wasUsable) return this.#stayTentative();
    this.#phase = 'in-use';
    this.#resolveAdded();
    this.#announceIfDue();
  }

  /**
   * Keeps waiting for duplicate address detection, and rejects `added` if that takes too long. If
   * the address is a duplicate, the kernel deletes it, and our next renewal adds it again.
   */
  #stayTentative(): void {
    this.#phase = 'tentative';
    this.#tentativeSinceMs ??= performance.now();
    if (performance.now() - this.#tentativeSinceMs <= TENTATIVE_MS_MAX) return;
    const { ip, device } = this.address;
    this.#rejectAdded(`another machine uses ${ip}: duplicate address detection fails on ${device}`);
  }

  /** Counts a renewed or kept lifetime, and announces the address if that is due. */
  #announceIfDue(): void {
    this.#renewalCount += 1;
    const isReminder = this.#renewalCount % RENEWALS_PER_REMINDER === 0;
    if (this.#renewalCount <= INITIAL_ANNOUNCEMENTS || isReminder) this.#deps.announce();
  }
}

interface RenewalFacts extends BatchFacts {
  readonly isInUse: boolean;
  readonly lastRun: IpRun;
  readonly leaseLeftMs: number;
  readonly nowMs: number;
}

/**
 * Chooses a lifetime and a timeout for `ip`. Even if `ip` uses its whole timeout, the lifetime ends
 * at most `SLACK_MS` after the lease. The lifetime is rounded down to whole seconds, and the
 * timeout gets the remainder.
 */
function planRenewal(
  facts: RenewalFacts,
): { readonly kind: 'renew'; readonly lifetimeS: number; readonly timeoutMs: number } | NoChange {
  const { lastRun, isOnInterface } = facts;
  const mustExpireInMs = facts.leaseLeftMs + SLACK_MS;
  const quickTimeoutMs =
    facts.canAllRetry && isOnInterface ? RETRYABLE_TIMEOUT_MS : QUICK_TIMEOUT_MS;
  const timeoutMsMin = lastRun.didSucceed ? quickTimeoutMs : IP_TIMEOUT_MS;
  const lifetimeS = Math.floor((mustExpireInMs - timeoutMsMin) / 1000);
  if (lifetimeS < 1) return { kind: 'wait' };

  // Keep the current lifetime if it ends later than the new one would. But replace it if it may end
  // more than `SLACK_MS` after the lease, as can happen after a suspend.
  const leftMs = lifetimeLeftMs(lastRun, facts.nowMs);
  const isIntact = isOnInterface && facts.isInUse && lastRun.didSucceed;
  if (isIntact && leftMs.min > lifetimeS * 1000 && leftMs.max <= mustExpireInMs) {
    return { kind: 'keep' };
  }
  return { kind: 'renew', lifetimeS, timeoutMs: mustExpireInMs - lifetimeS * 1000 };
}

/**
 * Returns how much is left of the lifetime that `run` set. The result is a range, because we don't
 * know when during the run `ip` set it.
 */
function lifetimeLeftMs(run: IpRun, nowMs: number): { readonly min: number; readonly max: number } {
  const lifetimeMs = run.lifetimeS * 1000;
  return { min: run.startedAtMs + lifetimeMs - nowMs, max: run.endedAtMs + lifetimeMs - nowMs };
}
