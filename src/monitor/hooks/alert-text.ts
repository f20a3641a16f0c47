// Writes the text of an alert, which has to make sense to somebody who reads it the next morning.

import { hasCode } from '../../agent/problems/problem-codes.ts';
import { detailedDuration, rfc3339 } from '../../base/time.ts';
import { groupByCodeAndSubject, summarizeGroup } from '../overview/problem-groups.ts';
import { allClearText } from '../overview/set-aside.ts';
import { formatNames } from '../overview/timeline.ts';
import { kindOf } from '../problems/problem-kinds.ts';
import type { DatedProblem, Situation, Span } from './alert-content.ts';

/** The maximum number of lines for the current problems, and separately for the earlier ones. */
const LINES_MAX = 30;
/**
 * If one kind of problem affects more subjects (such as jobs or services) than this, they share a
 * line. `quorate status` has a lower limit, because its reader can look up the details.
 */
const SUBJECTS_MAX = 20;
const MINUTE_MS = 60_000;

export interface Alert {
  /** The name of this host. */
  readonly self: string;
  readonly open: readonly DatedProblem[];
  /** The problems and incidents that are over, which appear under "Earlier". */
  readonly earlier: readonly DatedProblem[];
  readonly isAllClear: boolean;
  /**
   * When our agent was down. We only set this if we know of no earlier message from this hook, as
   * after a power failure of all hosts.
   */
  readonly downtime: Span | null;
  /** Why the reader may get this message more than once, or ''. */
  readonly remark: string;
}

/**
 * Returns the text of the message. Its first line is a summary that suits an email's subject. Line
 * breaks and other control characters within a problem's text become spaces.
 */
export function alertText(alert: Alert, situation: Situation): string {
  const { self, isAllClear, remark } = alert;
  const { setAside, nowMs } = situation;
  const open = linesOf(alert.open);
  const earlier = earlierLines(alert, situation);
  const headline = headlineText(alert, situation, open);
  return [
    // If no problem is open, the first "Earlier" line moves up into the summary.
    open.length === 0 && earlier.length > 0 ? `${headline}. ${earlier.shift()}` : headline,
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

/** Returns the start of the first line: the most important fact about the current state. */
function headlineText(
  { self, isAllClear }: Alert,
  { hasMajority, problems, silentHosts, services, setAside }: Situation,
  [first, ...others]: readonly { readonly message: string }[],
): string {
  // A cluster that meets an older cluster gives up its leases (it *stands down*), which makes
  // `hasMajority` false. Its voters may all still answer, so a headline of "no majority" would be
  // misleading.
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
  return silentHosts.length > 0 ? `No answer from ${formatNames(silentHosts)}` : 'Recovering';
}

/**
 * Returns the lines about past problems. Those that lasted a minute or more come first. That way,
 * the summary names the outage rather than the brief failover that ended it.
 */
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

/** Merges similar problems into one line each, with a time span that covers all of them. */
function linesOf(problems: readonly DatedProblem[]) {
  const problemsWithSpans = problems.map(({ problem, ...span }) => ({ ...problem, ...span }));
  return groupByCodeAndSubject(problemsWithSpans, SUBJECTS_MAX).map((group) => ({
    ...summarizeGroup(group, null),
    // A failover's duration is only an upper bound. It may include time in which this host had no
    // lease, and so couldn't tell whether another host was already running the work.
    isUpperBound: hasCode(group[0]!, 'failover'),
    sinceMs: Math.min(...group.map(({ sinceMs }) => sinceMs)),
    untilMs: Math.max(...group.map(({ untilMs }) => untilMs)),
    // We also say "on and off" if one of the problems didn't overlap with the first.
    isRecurring: group.some(
      ({ isRecurring, sinceMs, untilMs }) =>
        isRecurring || sinceMs > group[0]!.untilMs || untilMs < group[0]!.sinceMs,
    ),
  }));
}

/** Returns a text such as `for 7m from 02:51 UTC`, or `at 02:51 UTC` for less than a second. */
function spanText(
  { sinceMs, untilMs, isRecurring, isUpperBound }: Span & { readonly isUpperBound?: boolean },
  nowMs: number,
): string {
  const ms = untilMs - sinceMs;
  if (ms < 1000) return `at ${timeText(sinceMs, nowMs)}`;
  const duration = detailedDuration(ms < MINUTE_MS ? ms : MINUTE_MS * Math.round(ms / MINUTE_MS));
  const how = `${isRecurring ? 'on and off ' : ''}for${isUpperBound ? ' up to' : ''}`;
  return `${how} ${duration} from ${timeText(sinceMs, nowMs)}`;
}

/** Formats a monotonic time as `08:04 UTC`, with the date in front unless it is today's. */
function timeText(atMs: number, nowMs: number): string {
  const [day, time] = rfc3339(Date.now() - (nowMs - atMs))
    .slice(0, 16)
    .split('T');
  return rfc3339(Date.now()).startsWith(day!) ? `${time} UTC` : `${day} ${time} UTC`;
}

function bullets(lines: readonly string[]): string[] {
  const overflow = lines.length > LINES_MAX ? [`and ${lines.length - LINES_MAX} more`] : [];
  return [...lines.slice(0, LINES_MAX), ...overflow].map((line) => `- ${line}`);
}
