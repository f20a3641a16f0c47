// Generates the nftables scripts for the switch between simulated hosts (see netlab.ts). There are
// three tables: for cut links, for random faults and for counting traffic. A script replaces its
// whole table in one transaction, so a partition is never half applied.

/**
 * What the switch drops.
 * - `frames`: all Ethernet frames, as if the cable were cut.
 * - `packets`: only IPv4 packets. One-way faults use this. If we dropped all frames from host A to
 *   host B, then B would get no ARP replies from A, and so B couldn't send to A either.
 */
export type DropScope = 'frames' | 'packets';

/** Tells the switch to drop the traffic from host `from` to host `to`. */
export interface Drop {
  readonly from: number;
  readonly to: number;
  readonly lost: DropScope;
}

/** Returns the name of the switch port that this host is plugged into. */
export const portOf = (host: number): string => `p${host}`;

/** Returns a script that makes the switch apply these drops, in place of any earlier ones. */
export function dropRules(drops: readonly Drop[]): string {
  const setDeclaration = (lost: DropScope): string => {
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
    setDeclaration('frames'),
    setDeclaration('packets'),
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

/**
 * Returns a script that makes the switch apply these random faults, in place of any earlier ones.
 * The faults act on packets as they leave the switch. By then `dropRules` has dropped the packets
 * on cut links, so a duplicate can't cross a cut link.
 */
export function noiseRules(noises: readonly Noise[]): string {
  const chains = [...new Set(noises.map(({ to }) => to))].map((to) => [
    `  chain to_${to} {`,
    `    type filter hook egress device "${portOf(to)}" priority 0;`,
    ...noises.filter((noise) => noise.to === to).flatMap((noise) => ruleLinesOf(noise)),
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
 * Where a `damage` fault overwrites a byte, in bits from the start of the UDP or TCP header. In an
 * agent's datagram, the first offset hits the plaintext header and the others hit the ciphertext
 * (see packet-cipher.ts). The simulated network doesn't verify checksums, so damaged packets reach
 * the agent.
 */
const DAMAGE_BIT_OFFSETS = [96, 400, 640];

/** The IP protocol number of VRRP, which keepalived uses. Random faults affect its packets too. */
const VRRP_PROTOCOL = 112;

function ruleLinesOf({ to, kind, percent }: Noise): string[] {
  const matchRandomly = (matchPercent: number): string =>
    `    ip protocol { tcp, udp, ${VRRP_PROTOCOL} } numgen random mod 1000 < ${Math.round(matchPercent * 10)}`;
  if (kind === 'loss') return [`${matchRandomly(percent)} drop`];
  if (kind === 'duplicates') return [`${matchRandomly(percent)} dup to "${portOf(to)}"`];
  return DAMAGE_BIT_OFFSETS.map(
    (bit) => `${matchRandomly(percent / DAMAGE_BIT_OFFSETS.length)} @th,${bit},8 set 0x5a`,
  );
}

/**
 * Returns a script that counts UDP and TCP packets over IPv4, by sender and protocol. They are
 * counted as they enter the switch, before any are dropped.
 */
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

export interface TrafficCount {
  readonly packets: number;
  /** The total size of the packets, including their IP headers. */
  readonly bytes: number;
}

/** One element of a set, as `nft -j list set` prints it. */
interface ElementJson {
  readonly elem: {
    readonly val: number | { readonly concat: readonly string[] };
    readonly counter: TrafficCount;
  };
}

/** Parses the output of `nft -j list set`. Returns the counters by element, such as `p1 udp`. */
export function parseCounters(json: string): ReadonlyMap<string, TrafficCount> {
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
