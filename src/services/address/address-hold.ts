// One floating address, from its first check until its removal. This decides what `ip` should do
// about it next, and floating-addresses.ts runs `ip`.
//
// We give the address a lifetime that ends with the lease, and keep renewing it. If this process
// dies or hangs, the kernel removes the address before another host may add it. Two things make
// that harder than it sounds.
//
// First, the kernel may be late. A lifetime only starts when `ip` has run, and the kernel removes
// the address up to a second late if another one has just changed. Both delays must fit into T_stop
// plus T_lag, which is at least 1250 ms for leases long enough to carry an address. So `ip` is
// killed if it takes too long (deadline.ts).
//
// Second, lifetimes are whole seconds. Rounding down could cost a third of the lease, and the
// address would vanish in a pause that its service survives. So we renew it the moment the lease is
// extended, when a quick `ip` can still give it the lease's full length, and don't replace that
// with a lifetime that ends sooner.

import { DEADLINE_STEP_MS } from '../../run/deadline.ts';
import { sharedClockMs } from '../shared-clock.ts';
import { isPresent, isUsableNow, removalCommand, renewalCommands } from './ip-commands.ts';
import type { FloatingAddress } from './parse-address.ts';

/** How far a slow `ip` may push an address's lifetime past the end of the lease. */
const SLACK_MS = 250;
/** The least time that `ip` gets, unless it has just proved to be quick. */
export const IP_TIMEOUT_MS = 700;
/** The least time that it gets if its last run was quick. */
const QUICK_TIMEOUT_MS = 250;
/** The least time that it gets if a failure would do no harm, since we could try again. */
const HURRIED_TIMEOUT_MS = 150;
export const RENEW_EVERY_MS = 500;
/** After a lifetime of one second, the usual wait would leave a slow `ip` too little time. */
const RENEW_SOON_MS = 150;
export const RETRY_DELAY_MS = 50;
/** Duplicate address detection takes two seconds at most, unless it is configured otherwise. */
const TENTATIVE_MS_MAX = 10_000;
/** An announcement may be lost, and some hosts ignore one within a second of another change. */
const ANNOUNCEMENTS = 6;
/** A router that missed them all may keep its entry for hours, so we repeat them every 10 s. */
const RENEWALS_PER_REMINDER = 10_000 / RENEW_EVERY_MS;

export interface HeldAddress {
  /** Resolves once programs on this host can use the address, and rejects if it can't be added. */
  readonly added: Promise<void>;
  /** Whether the address is gone again. */
  readonly isDropped: boolean;
  /** Call this often. It renews the address at once if the lease has been extended. */
  prolong(): void;
  drop(): void;
}

type Phase =
  /** We don't know yet whether we may add it. */
  | 'checking'
  /** `ip` has yet to add it. */
  | 'adding'
  /** Added, but until IPv6's duplicate address detection has passed, it may be another machine's. */
  | 'tentative'
  /** `added` has resolved. */
  | 'in-use'
  /** `ip` has yet to remove it. */
  | 'dropping'
  | 'dropped';

/** `timeoutMs` is how late the commands may take effect. */
export type IpChange = { readonly commands: readonly string[]; readonly timeoutMs: number } & (
  | { readonly kind: 'remove' }
  | { readonly kind: 'renew'; readonly lifetimeS: number; readonly isUsable: boolean }
);

/** With `keep`, the current lifetime is better than a new one. With `wait`, none is possible. */
type NoChange = { readonly kind: 'keep' } | { readonly kind: 'wait' };

/** What the whole batch knows when it is planned. */
interface Circumstances {
  /** Whether every address could wait for a second run of `ip`. */
  readonly mayHurry: boolean;
  readonly isOnInterface: boolean;
}

/** The latest run of `ip` for this address. Its lifetime began between the start and the end. */
interface Run {
  readonly lifetimeS: number;
  readonly startedAtMs: number;
  readonly endedAtMs: number;
  /** This also means that `ip` was quick enough. */
  readonly didSucceed: boolean;
  /** Whether the address was usable before the run, since only then did that include the route. */
  readonly wasUsable: boolean;
}

const NO_RUN: Run = {
  lifetimeS: 0,
  startedAtMs: 0,
  endedAtMs: 0,
  didSucceed: false,
  wasUsable: false,
};

interface HoldDependencies {
  readonly leaseLeftMs: () => number;
  /** An address that was in use could not be renewed. */
  readonly onLost: (reason: string) => void;
  /** There may be something new for `ip` to do. */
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
  /** The last extension of the lease that `prolong` noticed, and whether `plan` has yet to see it. */
  #extension = { endsAtMs: 0, isNew: false };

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

  /** How long its next change can wait. */
  get waitMs(): number {
    if (this.#phase === 'checking' || this.#phase === 'dropped') return RENEW_EVERY_MS;
    if (this.#phase === 'adding' || this.#phase === 'dropping') return RETRY_DELAY_MS;
    if (this.#extension.isNew) return 0;
    if (!this.#lastRun.didSucceed) return RETRY_DELAY_MS;
    if (this.#phase === 'tentative' || this.#lastRun.lifetimeS === 1) return RENEW_SOON_MS;
    return RENEW_EVERY_MS;
  }

  /** Whether it could wait for a second run of `ip`, should the next one time out. */
  get hasTimeToRetry(): boolean {
    if (this.#phase === 'checking') return true;
    const leftMs = lifetimeLeftMs(this.#lastRun, sharedClockMs());
    return this.#lastRun.didSucceed && leftMs.min > SLACK_MS + IP_TIMEOUT_MS;
  }

  /** Call this once the checks have passed. */
  approve(sharesSubnet: boolean): void {
    if (this.#phase === 'checking') this.#phase = 'adding';
    this.#sharesSubnet = sharesSubnet;
    this.#deps.onChange();
  }

  /** Call this if a check has failed. */
  refuse(reason: string): void {
    this.#phase = 'dropped';
    this.#rejectAdded(reason);
    this.#deps.onChange();
  }

  prolong(): void {
    const endsAtMs = sharedClockMs() + this.#deps.leaseLeftMs();
    if (endsAtMs < this.#extension.endsAtMs + DEADLINE_STEP_MS) return;
    this.#extension = { endsAtMs, isNew: true };
    this.#deps.onChange();
  }

  drop(): void {
    if (this.#phase === 'dropping' || this.#phase === 'dropped') return;
    this.#phase = this.#phase === 'checking' ? 'dropped' : 'dropping';
    this.#rejectAdded('the service has ended');
    this.#deps.onChange();
  }

  /** What to do next. Pass the result to `begin`, and once `ip` has run, to `finish`. */
  plan(circumstances: Circumstances): IpChange | NoChange {
    const sharesSubnet = this.#sharesSubnet;
    if (this.#phase === 'dropping') {
      const commands = [removalCommand(this.address, sharesSubnet)];
      return { kind: 'remove', commands, timeoutMs: IP_TIMEOUT_MS };
    }
    if (!this.#isWanted) return { kind: 'wait' };

    const renewal = planRenewal({
      ...circumstances,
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

  begin(change: IpChange | NoChange): void {
    this.#extension.isNew = false;
    if (change.kind === 'keep') this.#announceIfDue();
    if (change.kind !== 'renew') return;
    const { lifetimeS, isUsable: wasUsable } = change;
    // Keep the previous result for now, because `finish` uses it to decide whether to retry.
    this.#lastRun = { ...this.#lastRun, lifetimeS, wasUsable, startedAtMs: sharedClockMs() };
  }

  /** `failure` says why the batch has failed, or is null. */
  finish(change: IpChange, failure: string | null): void {
    const didSucceed = failure === null;
    // Any pause makes `ip` time out, so we forgive one failure that follows a success.
    const mayRetry = this.#lastRun.didSucceed;
    this.#lastRun = { ...this.#lastRun, didSucceed, endedAtMs: sharedClockMs() };

    // Even if the batch has failed, our own commands may have taken effect.
    if (change.kind === 'remove') {
      if (didSucceed || !isPresent(this.address)) this.#phase = 'dropped';
    } else if (didSucceed || isPresent(this.address)) {
      this.#onRenewed();
    } else if (!mayRetry) {
      this.reportMissing(failure);
    }
  }

  /** The address isn't on its interface, and `ip` can't put it there. */
  reportMissing(problem: string): void {
    if (!this.#isWanted) return;
    const reason = `cannot keep ${this.address.ip} on ${this.address.device}: ${problem}`;
    if (this.#phase === 'in-use') this.#deps.onLost(reason);
    else this.#rejectAdded(reason);
  }

  #onRenewed(): void {
    if (!this.#isWanted) return;
    if (this.#phase !== 'in-use' && !this.#lastRun.wasUsable) return this.#stayTentative();
    this.#phase = 'in-use';
    this.#resolveAdded();
    this.#announceIfDue();
  }

  /** If an IPv6 address is a duplicate, the kernel deletes it, and our next renewal tries again. */
  #stayTentative(): void {
    this.#phase = 'tentative';
    this.#tentativeSinceMs ??= performance.now();
    if (performance.now() - this.#tentativeSinceMs <= TENTATIVE_MS_MAX) return;
    const { ip, device } = this.address;
    this.#rejectAdded(`another machine uses ${ip}: duplicate address detection fails on ${device}`);
  }

  /** Call this for each lifetime that is renewed or kept. Those set the pace of the announcements. */
  #announceIfDue(): void {
    this.#renewalCount += 1;
    const isReminder = this.#renewalCount % RENEWALS_PER_REMINDER === 0;
    if (this.#renewalCount <= ANNOUNCEMENTS || isReminder) this.#deps.announce();
  }
}

interface RenewalFacts extends Circumstances {
  readonly isInUse: boolean;
  readonly lastRun: Run;
  readonly leaseLeftMs: number;
  readonly nowMs: number;
}

/** Chooses a lifetime that ends within `SLACK_MS` of the lease, even if `ip` uses all its time. */
function planRenewal(
  facts: RenewalFacts,
): { readonly kind: 'renew'; readonly lifetimeS: number; readonly timeoutMs: number } | NoChange {
  const { lastRun, isOnInterface } = facts;
  const mustEndInMs = facts.leaseLeftMs + SLACK_MS;
  // More time for `ip` means a shorter lifetime.
  const quickMs = facts.mayHurry && isOnInterface ? HURRIED_TIMEOUT_MS : QUICK_TIMEOUT_MS;
  const timeoutMsMin = lastRun.didSucceed ? quickMs : IP_TIMEOUT_MS;
  const lifetimeS = Math.floor((mustEndInMs - timeoutMsMin) / 1000);
  if (lifetimeS < 1) return { kind: 'wait' };

  // Keep a longer lifetime, unless it outlasts the lease, as it may after a suspend.
  const leftMs = lifetimeLeftMs(lastRun, facts.nowMs);
  const isIntact = isOnInterface && facts.isInUse && lastRun.didSucceed;
  if (isIntact && leftMs.min > lifetimeS * 1000 && leftMs.max <= mustEndInMs) {
    return { kind: 'keep' };
  }
  return { kind: 'renew', lifetimeS, timeoutMs: mustEndInMs - lifetimeS * 1000 };
}

/** We don't know when during the run `ip` set the lifetime, so this is a range. */
function lifetimeLeftMs(run: Run, nowMs: number): { readonly min: number; readonly max: number } {
  const lifetimeMs = run.lifetimeS * 1000;
  return { min: run.startedAtMs + lifetimeMs - nowMs, max: run.endedAtMs + lifetimeMs - nowMs };
}
