// The nftables rules for a lab's switch, which drop frames and count traffic. Each change is a
// single nft transaction, so a cut is never half applied.

/**
 * Dropping `frames` is like cutting the cable. Dropping only IP `packets` leaves ARP working, so
 * the opposite direction stays open.
 */
export type Lost = 'frames' | 'packets';

/** Packets from host `from` to host `to` are dropped. */
export interface Drop {
  readonly from: number;
  readonly to: number;
  readonly lost: Lost;
}

/** The switch port that this host is plugged into. */
export const portOf = (host: number): string => `p${host}`;

export function dropRules(drops: readonly Drop[]): string {
  const set = (lost: Lost): string => {
    const pairs = drops
      .filter((drop) => drop.lost === lost)
      .map(({ from, to }) => `"${portOf(from)}" . "${portOf(to)}"`);
    const elements = pairs.length === 0 ? '' : `elements = { ${[...new Set(pairs)].join(', ')} };`;
    return `  set ${lost} { type ifname . ifname; ${elements} }`;
  };
  // nft cannot delete a table that does not exist, so create it first.
  return [
    'table bridge faults',
    'delete table bridge faults',
    'table bridge faults {',
    set('frames'),
    set('packets'),
    '  chain forward {',
    '    type filter hook forward priority 0; policy accept;',
    '    iifname . oifname @frames drop',
    '    ether type ip iifname . oifname @packets drop',
    '  }',
    '}',
    '',
  ].join('\n');
}

/** A random fault that affects a percentage of the packets to a host. */
export interface Noise {
  readonly to: number;
  readonly kind: 'loss' | 'damage' | 'duplicates';
  readonly percent: number;
}

/** These apply as packets leave the switch, so that duplicates can't cross a cut link. */
export function noiseRules(noises: readonly Noise[]): string {
  const chains = [...new Set(noises.map(({ to }) => to))].map((to) => [
    `  chain to_${to} {`,
    `    type filter hook egress device "${portOf(to)}" priority 0;`,
    ...noises.filter((noise) => noise.to === to).flatMap((noise) => noiseRulesOf(noise)),
    '  }',
  ]);
  return [
    'table netdev noise',
    'delete table netdev noise',
    'table netdev noise {',
    ...chains.flat(),
    '}',
    '',
  ].join('\n');
}

/**
 * Bit offsets from the start of the UDP or TCP header, covering both the envelope and the encrypted
 * payload. Nothing in a lab verifies checksums.
 */
const DAMAGED_BITS = [96, 400, 640];

/** The protocol number that keepalived uses. */
const VRRP = 112;

function noiseRulesOf({ to, kind, percent }: Noise): string[] {
  const some = (share: number): string =>
    `    ip protocol { tcp, udp, ${VRRP} } numgen random mod 1000 < ${Math.round(share * 10)}`;
  if (kind === 'loss') return [`${some(percent)} drop`];
  if (kind === 'duplicates') return [`${some(percent)} dup to "${portOf(to)}"`];
  return DAMAGED_BITS.map((bit) => `${some(percent / DAMAGED_BITS.length)} @th,${bit},8 set 0x5a`);
}

/** Counts IPv4 packets by sender and protocol as they enter the switch, before any are lost. */
export function trafficRules(hostCount: number): string {
  const ports = Array.from({ length: hostCount }, (_, i) => portOf(i + 1));
  const elements = ports.flatMap((port) => [`"${port}" . udp`, `"${port}" . tcp`]).join(', ');
  return [
    'table bridge traffic',
    'delete table bridge traffic',
    'table bridge traffic {',
    `  set sent { type ifname . inet_proto; counter; elements = { ${elements} }; }`,
    '  chain sent {',
    '    type filter hook prerouting priority 0; policy accept;',
    '    ether type ip iifname . ip protocol @sent',
    '  }',
    '}',
    '',
  ].join('\n');
}

export interface Counted {
  readonly packets: number;
  /** Includes the IP header. */
  readonly bytes: number;
}

interface ElementJson {
  readonly elem: {
    readonly val: number | { readonly concat: readonly string[] };
    readonly counter: Counted;
  };
}

/** Parses the counters from `nft -j list set`, keyed by element, such as `p1 udp` or `7`. */
export function readCounters(json: string): ReadonlyMap<string, Counted> {
  const { nftables } = JSON.parse(json) as {
    readonly nftables: readonly { readonly set?: { readonly elem?: readonly ElementJson[] } }[];
  };
  const elements = nftables.flatMap(({ set }) => set?.elem ?? []);
  return new Map(
    elements.map(({ elem: { val, counter } }) => [
      typeof val === 'number' ? String(val) : val.concat.join(' '),
      { packets: counter.packets, bytes: counter.bytes },
    ]),
  );
}
