// A rule of the simulator: it gets each change and returns null, or a sentence that describes the violation.
// A checker never changes the simulation and uses no random numbers, so a seed always has the same result.

import type { CoreEvent, Effect, Input, MemberView, NodeId } from '../../../src/core/index.ts';
import type { Child } from '../world/client.ts';
import type { End, Host, Identity } from '../world/host.ts';
import type { LinkPolicy } from '../world/network.ts';
import type { LeaseBook } from './lease-book.ts';

export interface Checker {
  /** In kebab-case, as printed. */
  readonly rule: string;
  started?(host: Host): void;
  ended?(host: Host, end: End): string | null;
  /** Called after each step of each node, with its input and effects. It must be very fast. */
  stepped?(host: Host, input: Input, effects: readonly Effect[]): string | null;
  told?(host: Host, event: CoreEvent): string | null;
  /** Called with the member list of a host: often in small clusters, rarely in large ones (inspector.ts). */
  viewed?(host: Host, members: readonly MemberView[]): string | null;
  childStarted?(host: Host, child: Child): string | null;
  /** Called every POLL_MS. */
  polled?(): string | null;
}

export const POLL_MS = 200;

/** The parts of the simulation that checkers can read. */
export interface CheckedWorld {
  readonly nowMs: number;
  readonly hosts: readonly Host[];
  readonly identities: ReadonlyMap<NodeId, Identity>;
  /** T_fail on the slowest clock. */
  readonly failMsMax: number;
  /** The longest delay of any packet so far. */
  readonly delayMsMax: number;
  /** The longest patience that an operator has asked for so far. */
  readonly patienceMsMax: number;
  readonly pendingCount: number;
  readonly openTransportCount: number;
  readonly leases: LeaseBook;
  readonly links: Pick<LinkPolicy, 'isWhole' | 'isCut' | 'changeCount' | 'onChange' | 'replayedUntilMs'>;
  /** The cluster that existed before the start of the simulation. Null if there was none. */
  readonly foundedTogether: string | null;
}

export interface Violation {
  readonly rule: string;
  readonly atMs: number;
  readonly host: string;
  readonly message: string;
}
