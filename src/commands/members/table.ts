// The table that `quorate members` prints.

import type { MemberJson, MembersJson, NoServicesJson } from '../../api-types.ts';
import { shortDuration } from '../../base/time.ts';
import { aligned, columnsOf, table } from '../../cli/layout.ts';
import { type Cell, type Colour, hasColour, type Io } from '../../cli/output.ts';

const HEAD = ['NAME', 'STATE', 'PHI', 'LOAD', 'ADDRESS', 'ZONE', 'SERVICES', 'TAGS'];

const COLOURS: Readonly<Record<MemberJson['state'], Colour>> = {
  alive: 'green',
  suspect: 'yellow',
  fenced: 'yellow',
  failed: 'red',
  left: 'dim',
  stopped: 'dim',
};

const WHY_NOT: Readonly<Record<NoServicesJson, string>> = {
  'gossip-only': 'no: gossip',
  'no-cluster': 'no: no cluster',
  'other-cluster': 'no: other cluster',
  'no-majority': 'no: no majority',
  'no-session': 'no: joining',
  ended: 'no',
  drained: 'no: drained',
  witness: 'no: witness',
  unknown: 'unknown',
};

/** From here on, the failure detector probes a member. */
const PHI_DOUBTFUL = 3;
/** Phi grows without limit while a host stays silent, and the digits say nothing more. */
const PHI_SHOWN_MAX = 99;

export function membersTable(io: Io, { members, self }: MembersJson): string {
  if (!io.out.isTerminal) return table(io, [], members.map(scriptRow));
  // Tags need the room, so SERVICES only appears when it says something that STATE doesn't.
  const hasServices = members.some(({ noServices }) => noServices !== null && noServices !== 'ended');
  const isGossipOnly = members.some(({ name, gossipOnly }) => name === self && gossipOnly);
  const rows = members.map((member): Cell[] => [
    { text: member.name === self ? `${member.name} (this)` : member.name },
    stateCell(member),
    phiCell(member),
    { text: member.load === null ? '-' : `${member.load}%` },
    { text: member.address },
    { text: member.zone },
    hasServices && !isGossipOnly ? servicesCell(member) : { text: '' },
    { text: tagWords(member).join(' ') },
  ]);
  const lines = aligned(HEAD, rows, columnsOf(io), hasColour(io));
  return lines.map((line) => `${line}\n`).join('');
}

/** Scripts select these columns by position, so new ones go at the end. */
function scriptRow(member: MemberJson): Cell[] {
  const { name, state, address, ageMs, rttMs, zone, noServices, phi, load } = member;
  const values = [name, state, address, ageMs, rttMs, zone, noServices, phi, load, tagWords(member).join(' ')];
  return values.map((value) => ({ text: String(value ?? '') }));
}

function stateCell({ state, reachable, ageMs }: MemberJson): Cell {
  return { text: reachable ? state : `${state} ${shortDuration(ageMs)}`, colour: COLOURS[state] };
}

function phiCell({ phi }: MemberJson): Cell {
  if (phi === null) return { text: '-' };
  const text = phi > PHI_SHOWN_MAX ? `>${PHI_SHOWN_MAX}` : phi.toFixed(1);
  return phi < PHI_DOUBTFUL ? { text } : { text, colour: 'yellow' };
}

function servicesCell({ noServices }: MemberJson): Cell {
  if (noServices === null) return { text: 'yes' };
  const isExpected = noServices === 'ended' || noServices === 'gossip-only' || noServices === 'witness';
  return { text: WHY_NOT[noServices], colour: isExpected ? 'dim' : 'yellow' };
}

/** Each tag as `NAME=VALUE`, or only its name if it has no value. */
export function tagWords({ tags }: MemberJson): string[] {
  return Object.entries(tags).map(([name, value]) => (value === '' ? name : `${name}=${value}`));
}
