// Merges similar problems into one line, for the overview and for alerts. Otherwise, a fault that
// fifty hosts or services share would fill the screen.
//
// A problem's `code` says what kind it is, and its `subject` names the service, lock, host or hook
// that it is about.

import type { HostProblemJson } from '../../api-types.ts';
import type { ProblemGroupJson } from '../monitor-types.ts';
import { kindOf } from '../problems/problem-kinds.ts';
import { formatNames } from './timeline.ts';

/** If one code occurs with more subjects than this, all its problems share one line. */
const SUBJECTS_MAX = 3;

/**
 * Returns one line for each group of similar problems, most important first. A line that only
 * concerns this host (`ownName`) leaves out the host's name.
 */
export function groupProblems(
  problems: readonly HostProblemJson[],
  ownName: string | null,
): ProblemGroupJson[] {
  return groupByCodeAndSubject(problems, SUBJECTS_MAX).map((group) =>
    summarizeGroup(group, ownName),
  );
}

/**
 * Groups the problems by code and subject, most important first. If a code has more than
 * `subjectsMax` subjects, all of its problems form one group.
 */
export function groupByCodeAndSubject<Problem extends HostProblemJson>(
  problems: readonly Problem[],
  subjectsMax: number,
): Problem[][] {
  // The order is: likely causes (rank 0), affected work (rank 1), other cluster-wide problems, and
  // other problems of single hosts.
  const rankOf = (problem: HostProblemJson) => kindOf(problem).rank ?? (problem.host ? 3 : 2);
  const sorted = problems.toSorted((a, b) => rankOf(a) - rankOf(b));
  return [...new Set(sorted.map(({ code }) => code))].flatMap((code) => {
    const withCode = sorted.filter((problem) => problem.code === code);
    const subjects = [...new Set(withCode.map(({ subject }) => subject))];
    if (subjects.length > subjectsMax) return [withCode];
    return subjects.map((name) => withCode.filter(({ subject }) => subject === name));
  });
}

/**
 * Returns the line for a group, such as "A and B: MESSAGE; similar problems with web and db on C".
 * The message and the hint are those of the group's first problem.
 *
 * - "A and B" are the hosts that report this message. They are left out if the problem is
 *   cluster-wide, or if the group only concerns this host.
 * - "web and db" are the group's other subjects, if it has any.
 * - "C" is any host with a different message. Listing it with A and B could be false: their clocks
 *   may be 5 s off, and C's 90 s.
 */
export function summarizeGroup(
  group: readonly HostProblemJson[],
  ownName: string | null,
): ProblemGroupJson {
  const { host, message, hint, subject } = group[0]!;
  const formatDistinct = (field: 'host' | 'subject', problems = group): string =>
    formatNames([
      ...new Set(problems.map((problem) => problem[field] ?? null).filter((name) => name !== null)),
    ]);
  const sameMessage = group.filter((problem) => problem.message === message);
  const otherMessage = group.filter((problem) => problem.message !== message);
  const otherSubject = group.filter((problem) => problem.subject !== subject);
  const hostPrefix =
    host === null || formatDistinct('host') === ownName
      ? ''
      : `${formatDistinct('host', sameMessage)}: `;
  const [similarSubjects, similarHosts] = [
    formatDistinct('subject', otherSubject),
    formatDistinct('host', otherMessage),
  ];
  // This yields a text such as ` with web and db on B`. Each half is left out if it has no names.
  const similarText = `${similarSubjects && ` with ${similarSubjects}`}${similarHosts && ` on ${similarHosts}`}`;
  return {
    message: `${hostPrefix}${message}${similarText && `; similar problems${similarText}`}`,
    hint,
  };
}
