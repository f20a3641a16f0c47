// Formats the table that `quorate members` prints. A terminal gets colors, and no empty columns. A
// script gets a fixed set of tab-separated columns. `quorate help columns` explains each one.

import type { IneligibleReasonJson, MemberJson, MembersJson } from '../../api-types.ts';
import { shortDuration } from '../../base/time.ts';
import { alignRows, formatTable, terminalWidthOf, wrapText } from '../../cli/layout.ts';
import { type Cell, type Color, hasColor, type Io, widthOf } from '../../cli/output.ts';
import { PHI_PROBE } from '../../membership/failure-detection/phi.ts';

const HEADER = [
  'NAME',
  'STATE',
  'HEARTBEAT',
  'PHI',
  'RTT',
  'LOAD',
  'ADDRESS',
  'ZONE',
  'SERVICES',
  'TAGS',
];
/**
 * Tags go below their rows if the TAGS column would be narrower than this, and they don't fit in
 * it.
 */
const TAGS_WIDTH_MIN = 24;

const STATE_COLORS: Readonly<Record<MemberJson['state'], Color>> = {
  alive: 'green',
  suspect: 'yellow',
  fenced: 'yellow',
  failed: 'red',
  left: 'dim',
  stopped: 'dim',
};

/** What the SERVICES column shows for a host that can't run services, by reason. */
const NO_SERVICES_LABELS: Readonly<Record<IneligibleReasonJson, string>> = {
  'gossip-only': 'no: gossip',
  'no-cluster': 'no: joining',
  'other-cluster': 'no: other cluster',
  'no-majority': 'no: no majority',
  'no-session': 'no: joining',
  ended: 'no',
  drained: 'no: drained',
  witness: 'no: witness',
  unknown: 'unknown',
};

/**
 * The highest phi (the failure detector's suspicion level) that we print in digits. Phi grows
 * without limit while a host stays silent, so larger values would add nothing.
 */
const PHI_SHOWN_MAX = 99;

export function membersTable(io: Io, { members, self }: MembersJson): string {
  if (!io.out.isTerminal) return formatTable(io, HEADER, members.map(scriptRow));
  // To leave room for the tags, we only show SERVICES if it says something that STATE doesn't.
  const needsServicesColumn = members.some(
    ({ ineligibleReason }) => ineligibleReason !== null && ineligibleReason !== 'ended',
  );
  const isSelfOutsideQuorum = members.some(
    (member) => member.name === self && isOutsideQuorum(member),
  );
  const rows = members.map((member): Cell[] => [
    { text: member.name === self ? `${member.name} (this)` : member.name },
    stateCell(member),
    ...commonCells(member),
    needsServicesColumn && !isSelfOutsideQuorum ? servicesCell(member) : { text: '' },
  ]);
  const tags = members.map((member) => tagWords(member).join(' '));
  const lines = layOutWithTags(rows, tags, terminalWidthOf(io), hasColor(io));
  return lines.map((line) => `${line}\n`).join('');
}

/**
 * Whether a member only gossips (`--role gossip`), is fenced, or isn't in a cluster yet. Such a
 * member's agent can't tell where services may run.
 */
function isOutsideQuorum({ isGossipOnly, state, ineligibleReason }: MemberJson): boolean {
  return isGossipOnly || state === 'fenced' || ineligibleReason === 'no-cluster';
}

/**
 * Returns the table's lines. The tags form the last column if there is room. Otherwise each host's
 * tags go below its row.
 */
function layOutWithTags(
  rows: readonly Cell[][],
  tags: readonly string[],
  terminalWidth: number,
  isColored: boolean,
): string[] {
  const layOut = (texts: readonly string[], hasColors: boolean): string[] => {
    const rowsWithTags = rows.map((row, i) => [...row, { text: texts[i] ?? '' }]);
    return alignRows(HEADER, rowsWithTags, terminalWidth, hasColors);
  };
  const usedWidth = Math.max(...layOut([], false).map(widthOf)) + 2;
  const neededWidth = Math.min(TAGS_WIDTH_MIN, Math.max(...tags.map(widthOf)));
  if (usedWidth + neededWidth <= terminalWidth) return layOut(tags, isColored);
  const [headerLine = '', ...lines] = layOut([], isColored);
  return [
    headerLine,
    ...lines.flatMap((line, i) =>
      tags[i] ? [line, ...wrapText(tags[i], terminalWidth, '  ')] : [line],
    ),
  ];
}

/** Returns a member's row for a script. It has all columns, and no extras such as `(this)`. */
function scriptRow(member: MemberJson): Cell[] {
  return [
    { text: member.name },
    { text: member.isReachable && member.isUnstable ? `${member.state},unstable` : member.state },
    ...commonCells(member),
    servicesCell(member),
    { text: tagWords(member).join(' ') },
  ];
}

/** Returns the cells from HEARTBEAT to ZONE, which are the same for terminals and scripts. */
function commonCells(member: MemberJson): Cell[] {
  const { counter, load, address, zone } = member;
  return [
    // 0 means that we have no heartbeat on record.
    { text: counter === 0 ? '-' : String(counter) },
    phiCell(member),
    roundTripCell(member),
    { text: load === null ? '-' : `${load}%` },
    { text: address },
    { text: zone },
  ];
}

/** Returns the STATE cell. For an unreachable host, it also says how long it has been down. */
function stateCell(member: MemberJson): Cell {
  const { state, isReachable, isUnstable } = member;
  if (isReachable && isUnstable) return { text: `${state}, unstable`, color: 'yellow' };
  // Downtime is normally the age of the last heartbeat. But in a large cluster, even a healthy
  // gossip-only host's heartbeat can be minutes old, so we count from its change of state.
  const downMs = member.isGossipOnly ? Date.now() - Date.parse(member.changedAt) : member.ageMs;
  return {
    text: isReachable ? state : `${state} ${shortDuration(downMs)}`,
    color: STATE_COLORS[state],
  };
}

/** Returns the PHI cell. It turns yellow at the level at which the agent probes a host. */
function phiCell({ phi }: MemberJson): Cell {
  if (phi === null) return { text: '-' };
  const text = phi > PHI_SHOWN_MAX ? `>${PHI_SHOWN_MAX}` : phi.toFixed(1);
  return phi < PHI_PROBE ? { text } : { text, color: 'yellow' };
}

/**
 * Returns the round-trip time, or `indirect` if only our peers can reach the host. Such a host
 * stays alive, so the broken link would otherwise go unnoticed.
 */
function roundTripCell({ isReachable, isDirect, rttMs }: MemberJson): Cell {
  if (isReachable && isDirect === false) return { text: 'indirect', color: 'yellow' };
  if (!isReachable || rttMs === null) return { text: '-' };
  return { text: `${rttMs.toFixed(rttMs < 10 ? 1 : 0)}ms` };
}

function servicesCell({ ineligibleReason }: MemberJson): Cell {
  if (ineligibleReason === null) return { text: 'yes' };
  const isExpected =
    ineligibleReason === 'ended' ||
    ineligibleReason === 'gossip-only' ||
    ineligibleReason === 'witness';
  const text = NO_SERVICES_LABELS[ineligibleReason] ?? `no: ${ineligibleReason}`;
  return { text, color: isExpected ? 'dim' : 'yellow' };
}

/** Returns each of a member's tags as `NAME=VALUE`, or as `NAME` if it has no value. */
export function tagWords({ tags }: MemberJson): string[] {
  return Object.entries(tags).map(([name, value]) => (value === '' ? name : `${name}=${value}`));
}
