// What the page displays: the history of a simulation (game.ts).

export interface ClusterHistory {
  /** Everything else refers to a host by its index in this list. */
  readonly names: readonly string[];
  readonly timings: { readonly leaseMs: number; readonly failMs: number };
  readonly phiSuspect: number;
  readonly beginMs: number;
  /** Where the history ends so far. */
  readonly nowMs: number;
  /** Never empty. */
  readonly frames: readonly Frame[];
  readonly spans: readonly Span[];
  readonly lines: readonly Line[];
  readonly failures: readonly Failure[];
  readonly packets: readonly Packet[];
  /** Formats a time for the reader. */
  readonly clock: (atMs: number) => string;
  readonly acts: readonly TimedAct[];
  run(untilMs: number): void;
  act(act: Act): void;
}

/** The exports of game.ts, which the page loads from text so that it can patch it first. */
export interface GameModule {
  readonly Game: new (hosts: number, acts: readonly TimedAct[], isWorst: boolean) => ClusterHistory;
}

/** A cable between two hosts. The lower index comes first. */
export type Cable = readonly [a: number, b: number];

/** Something that the reader does. Repeating an act undoes it, except for `new-disk` and `move`. */
export type Act =
  | { readonly kind: 'cut'; readonly cables: readonly Cable[] }
  | {
      readonly kind: 'off' | 'freeze' | 'slow' | 'deaf' | 'new-disk' | 'move';
      readonly host: number;
    };

export type TimedAct = Act & { readonly atMs: number };

/** A snapshot of one host. All times are simulation time. */
export interface HostFrame {
  readonly power: 'on' | 'off' | 'frozen';
  readonly isSlow: boolean;
  /** Its running services. A frozen host has none. */
  readonly runs: readonly string[];
  /** Null if it has no lease. */
  readonly leaseUntilMs: number | null;
  /** How the majority sees it. */
  readonly seen: 'alive' | 'suspect' | 'failed';
  /** When the majority last heard from it. */
  readonly heardAtMs: number;
  /** Its own member list. Empty while it is off or frozen. */
  readonly members: readonly MemberRow[];
}

/** What one host knows about a member. */
export interface MemberRow {
  readonly id: string;
  readonly name: string;
  readonly counter: number;
  readonly phi: number | null;
  readonly state: string;
  /** When the host began to suspect it. Kept until the member is alive again. */
  readonly suspectedAtMs: number | null;
}

export interface Frame {
  readonly atMs: number;
  readonly hosts: readonly HostFrame[];
  /** The cables that are cut, in the form `0,3`. */
  readonly cut: readonly string[];
}

/** A period in which a host ran a service, or had a lease if `service` is null. */
export interface Span {
  readonly host: number;
  readonly service: string | null;
  readonly fromMs: number;
  toMs: number | null;
}

export interface Line {
  readonly atMs: number;
  readonly tone: '' | 'healthy' | 'warning' | 'alarm' | 'you';
  readonly text: string;
}

/** When a host was reported as failed. */
export interface Failure {
  readonly atMs: number;
  readonly host: number;
}

export interface Packet {
  readonly atMs: number;
  readonly from: number;
  readonly to: number;
  readonly isLost: boolean;
}
