// The text of an alert. It has to make sense to somebody who only reads it the next morning.

import { hasCode } from '../../agent/problems/problem-codes.ts';
import { exactDuration, rfc3339 } from '../../base/time.ts';
import { groupsOf, lineOf } from '../overview/problem-groups.ts';
import { allClearText } from '../overview/set-aside.ts';
import { formatNames } from '../overview/timeline.ts';
import { kindOf } from '../problems/problem-kinds.ts';
import type { Dated, Situation, Span } from './alert-content.ts';

const LINES_MAX = 30;
/** More than in `status`, because the reader can't look up why each job or service has failed. */
const SUBJECTS_MAX = 20;
const MINUTE_MS = 60_000;

export interface Alert {
  readonly self: string;
  readonly open: readonly Dated[];
  readonly earlier: readonly Dated[];
  readonly isAllClear: boolean;
  /** When our agent was down, if no host that we hear remembers the hook's earlier messages. */
  readonly downtime: Span | null;
  /** Why the reader may get this message more than once, or ''. */
  readonly remark: string;
}

/** The first line suits an email's subject. */
export function alertText(alert: Alert, situation: Situation): string {
  const { self, isAllClear, remark } = alert;
  const { setAside, nowMs } = situation;
  const open = linesOf(alert.open);
  const earlier = earlierLines(alert, situation);
  const state = stateText(alert, situation, open);
  return [
    open.length === 0 && earlier.length > 0 ? `${state}. ${earlier.shift()}` : state,
    ...bullets(
      open.map(({ message, hint, sinceMs, isRecurring }) => {
        const since = `${isRecurring ? 'On and off since' : 'Since'} ${timeText(sinceMs, nowMs)}`;
        return `${since}: ${message.replace(/\.$/, '')}. Next: ${hint}`;
      }),
    ),
    ...bullets(earlier),
    ...(isAllClear || setAside === '' ? [] : [`Also, ${setAside}.`]),
    ...(remark === '' ? [] : [remark]),
    `Seen from ${self} at ${new Date().toISOString().slice(0, 19).replace('T', ' ')} UTC`,
  ]
    .map((line) => line.replace(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]+/gu, ' '))
    .join('\n');
}

function stateText(
  { self, isAllClear }: Alert,
  { hasMajority, problems, silent, services, setAside }: Situation,
  [first, ...others]: readonly { readonly message: string }[],
): string {
  // A cluster that has stopped for another has no leases, although all of its voters may answer.
  const causes = problems.filter((problem) => kindOf(problem).explainsFence);
  const hasStoodDown =
    causes.length > 0 && causes.every((cause) => hasCode(cause, 'other-cluster'));
  if (!hasMajority && !hasStoodDown) {
    const work = services.length > 0 ? formatNames(services) : 'anything';
    return `${self} has no majority, and can't tell whether any host runs ${work}`;
  }
  if (first !== undefined) {
    return others.length === 0 ? first.message : `${first.message} (and ${others.length} more)`;
  }
  if (isAllClear) return allClearText(setAside);
  return silent.length > 0 ? `No answer from ${formatNames(silent)}` : 'Recovering';
}

/** What has lasted comes first, so that the subject names the outage and not its last failover. */
function earlierLines(
  { self, earlier, downtime }: Alert,
  { hasMajority, nowMs }: Situation,
): string[] {
  const message = hasMajority
    ? `every agent with this hook was down (the times are ${self}'s)`
    : `the agent on ${self} was down`;
  const lines = [...(downtime === null ? [] : [{ ...downtime, message }]), ...linesOf(earlier)];
  const isBrief = ({ sinceMs, untilMs }: Span) => untilMs - sinceMs < MINUTE_MS;
  return lines
    .sort((a, b) => Number(isBrief(a)) - Number(isBrief(b)))
    .map((line) => `Earlier, ${spanText(line, nowMs)}: ${line.message}`);
}

/** A line about several problems spans them all. */
function linesOf(problems: readonly Dated[]) {
  const flat = problems.map(({ problem, ...span }) => ({ ...problem, ...span }));
  return groupsOf(flat, SUBJECTS_MAX).map((group) => ({
    ...lineOf(group, null),
    // A host without a lease can't tell whether others ran the work in the meantime.
    isUpperBound: hasCode(group[0]!, 'failover'),
    sinceMs: Math.min(...group.map(({ sinceMs }) => sinceMs)),
    untilMs: Math.max(...group.map(({ untilMs }) => untilMs)),
    isRecurring: group.some(
      ({ isRecurring, sinceMs, untilMs }) =>
        isRecurring || sinceMs > group[0]!.untilMs || untilMs < group[0]!.sinceMs,
    ),
  }));
}

function spanText(
  { sinceMs, untilMs, isRecurring, isUpperBound }: Span & { readonly isUpperBound?: boolean },
  nowMs: number,
): string {
  const ms = untilMs - sinceMs;
  if (ms < 1000) return `at ${timeText(sinceMs, nowMs)}`;
  const duration = exactDuration(ms < MINUTE_MS ? ms : MINUTE_MS * Math.round(ms / MINUTE_MS));
  const how = `${isRecurring ? 'on and off ' : ''}for${isUpperBound ? ' up to' : ''}`;
  return `${how} ${duration} from ${timeText(sinceMs, nowMs)}`;
}

/** `08:04 UTC`, after the date unless that is today's. */
function timeText(atMs: number, nowMs: number): string {
  const [day, time] = rfc3339(Date.now() - (nowMs - atMs))
    .slice(0, 16)
    .split('T');
  return rfc3339(Date.now()).startsWith(day!) ? `${time} UTC` : `${day} ${time} UTC`;
}

function bullets(lines: readonly string[]): string[] {
  const rest = lines.length > LINES_MAX ? [`and ${lines.length - LINES_MAX} more`] : [];
  return [...lines.slice(0, LINES_MAX), ...rest].map((line) => `- ${line}`);
}
