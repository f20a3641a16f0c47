// The table that `quorate members` prints.

import type { MemberJson, MembersJson, NoServicesJson } from '../../api-types.ts';
import { shortDuration } from '../../base/time.ts';
import { table } from '../../cli/layout.ts';
import type { Cell, Colour, Io } from '../../cli/output.ts';

/** Without a terminal the columns are stable, for scripts: name, state, address, age in ms, round trip in ms, zone, and why it may run no services. */
export function membersTable(io: Io, { members, self }: MembersJson): string {
  const isTerminal = io.out.isTerminal;
  const head = ['NAME', 'STATE', 'SERVICES', 'ADDRESS', 'AGE', 'RTT', 'ZONE'];
  return table(
    io,
    head,
    members.map((member): Cell[] => [
      { text: isTerminal && member.name === self ? `${member.name} (this)` : member.name },
      { text: member.state, colour: COLOURS[member.state] },
      ...(isTerminal ? [servicesCell(member)] : []),
      { text: member.address },
      { text: isTerminal ? shortDuration(member.ageMs) : String(member.ageMs) },
      { text: roundTrip(member, isTerminal) },
      { text: member.zone },
      ...(isTerminal ? [] : [{ text: member.noServices ?? '' }]),
    ]),
  );
}

const COLOURS: Readonly<Record<MemberJson['state'], Colour>> = {
  alive: 'green',
  suspect: 'yellow',
  fenced: 'yellow',
  failed: 'red',
  left: 'dim',
  stopped: 'dim',
};

const WHY_NOT: Readonly<Record<NoServicesJson, string>> = {
  'gossip-only': 'no: it only gossips',
  'no-cluster': 'no: it has no cluster yet',
  'other-cluster': 'no: it is in another cluster',
  'no-majority': 'no: it has no majority',
  'no-session': 'no: it waits for the majority',
  ended: 'no',
  drained: 'no: drained',
  witness: 'no: it only votes',
  unknown: 'only a majority knows',
};

function servicesCell({ noServices }: MemberJson): Cell {
  return noServices === null ? { text: 'yes' } : { text: WHY_NOT[noServices], colour: noServices === 'ended' ? 'dim' : 'yellow' };
}

function roundTrip({ rttMs }: MemberJson, isTerminal: boolean): string {
  if (rttMs === null) return '';
  return isTerminal ? `${rttMs.toFixed(1)}ms` : String(rttMs);
}
