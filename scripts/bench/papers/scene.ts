// A scene is plain data, and all figures are computed from a record of who listed whom. So another
// implementation can play the same scenes.

import { Random } from '../../../src/base/pure/random.ts';
import type { ProfileName } from '../../../src/base/pure/timings.ts';
import { range } from '../../../test/simulator/scenes/simulation.ts';

/** The first hosts are seeds, and voters if there are leases. Scenes leave them healthy. */
export const VOTERS = 5;

/** One way: `minMs`, plus a Pareto tail with this scale and shape, up to `maxMs` in all. */
export interface Path {
  readonly minMs: number;
  readonly scaleMs: number;
  readonly shape: number;
  readonly maxMs: number;
  readonly loss: number;
}

export type Change = { readonly atMs: number; readonly hosts: readonly number[] } & (
  | { readonly kind: 'crash' | 'start' }
  /** `pause` stops the process. `hold` keeps back its packets both ways, while its timers run. */
  | { readonly kind: 'pause' | 'hold'; readonly forMs: number }
  /** From `hosts` to `to`. */
  | { readonly kind: 'loss'; readonly to: readonly number[]; readonly share: number }
);

export interface Scene {
  readonly seed: number;
  readonly count: number;
  readonly profile: ProfileName;
  /** Host i is in site i % sites. */
  readonly sites: number;
  readonly withinSite: Path;
  readonly betweenSites: Path;
  /** The agents start at time 0, and know only the seeds. Otherwise they are long acquainted. */
  readonly isCold: boolean;
  readonly changes: readonly Change[];
  readonly endMs: number;
  readonly warmUpMs: number;
  /** The hosts that belong in a balancer's file, unless all do. Every host is a balancer. */
  readonly servers?: readonly number[];
}

/** How `by` now lists `of`. If they are the same, `isUp` says that it trusts its list. */
export interface Entry {
  readonly atMs: number;
  readonly by: number;
  readonly of: number;
  readonly isUp: boolean;
  readonly isUnstable: boolean;
}

export interface Outcome {
  readonly entries: readonly Entry[];
  readonly datagrams: number;
  /** The hosts that lost a lease, once for each time. */
  readonly fenced: readonly number[];
}

export interface Player {
  readonly name: string;
  readonly hostsMax: number;
  play(scene: Scene): Outcome;
}

export type Figures = Record<string, number>;

export interface Experiment {
  readonly name: string;
  /** The fewest hosts that it can do with. */
  readonly hostsMin: number;
  /** It takes minutes, so we never run it with leases or at the quick size. */
  readonly isLong?: true;
  run(player: Player, seed: number): Figures;
}

export const LAN: Path = { minMs: 0.1, scaleMs: 1, shape: 3, maxMs: 20, loss: 0 };

export function lan(count: number, seed: number, endMs: number): Scene {
  const paths = { sites: 1, withinSite: LAN, betweenSites: LAN };
  return {
    seed,
    count,
    profile: 'lan',
    ...paths,
    isCold: false,
    changes: [],
    endMs,
    warmUpMs: 8000,
  };
}

export function pick({ seed, count }: Scene, howMany: number): number[] {
  return new Random(seed).sample(range(VOTERS, count), howMany);
}

export interface Span {
  readonly atMs: number;
  readonly forMs: number;
}

type Hosts = readonly number[];

export function lossOneWay(
  hosts: Hosts,
  to: Hosts,
  share: number,
  { atMs, forMs }: Span,
): Change[] {
  return [
    { atMs, kind: 'loss', hosts, to, share },
    { atMs: atMs + forMs, kind: 'loss', hosts, to, share: 0 },
  ];
}

export function lossBothWays(a: Hosts, b: Hosts, share: number, span: Span): Change[] {
  return [...lossOneWay(a, b, share, span), ...lossOneWay(b, a, share, span)];
}
