// Merges similar problems into one line, for the overview and for alerts. Otherwise, a fault that
// fifty hosts or services share would fill the screen.
//
// A problem's `code` says what kind it is, and its `subject` names the service, lock, host or hook
// that it is about.

import type { HostProblemJson } from '../../api-types.ts';
import type { ProblemGroupJson } from '../monitor-types.ts';
import { kindOf } from '../problems/problem-kinds.ts';
import { formatNames } from './timeline.ts';

/** If the problems with one code have more subjects than this, they all share one line. */
const SUBJECTS_MAX = 3;

/**
 * Returns one line for each group of similar problems, most important first. `self` is this host's
 * name, which we omit from lines that concern no other host.
 */
export function groupProblems(
  problems: readonly HostProblemJson[],
  self: string | null,
): ProblemGroupJson[] {
  return groupByCodeAndSubject(problems, SUBJECTS_MAX).map((group) => summarizeGroup(group, self));
}

/**
 * Splits the problems into groups that each get one line, most important first. There is a group
 * for each code and subject, unless a code has more than `subjectsMax` subjects, in which case all
 * of its problems form one group.
 */
export function groupByCodeAndSubject<Problem extends HostProblemJson>(
  problems: readonly Problem[],
  subjectsMax: number,
): Problem[][] {
  // Problems whose kind has a rank (0 or 1) come first, such as work that isn't running.
  // Cluster-wide problems come next, and then those of single hosts.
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
 * Returns the line for a group, using the message and hint of its first problem. The line begins
 * with the hosts that report this message, unless the problem is cluster-wide or the group only
 * concerns `self`.
 *
 * Hosts with a different message are only said to have similar problems. For example, "A and B: the
 * clock is 5 s off" would be false if B's clock were 90 s off.
 */
export function summarizeGroup(
  group: readonly HostProblemJson[],
  self: string | null,
): ProblemGroupJson {
  const { host, message, hint, subject } = group[0]!;
  const names = (field: 'host' | 'subject', problems = group): string =>
    formatNames([
      ...new Set(problems.map((problem) => problem[field] ?? null).filter((name) => name !== null)),
    ]);
  const sameMessage = group.filter((problem) => problem.message === message);
  const otherMessage = group.filter((problem) => problem.message !== message);
  const otherSubject = group.filter((problem) => problem.subject !== subject);
  const hostPrefix =
    host === null || names('host') === self ? '' : `${names('host', sameMessage)}: `;
  const [similarSubjects, similarHosts] = [
    names('subject', otherSubject),
    names('host', otherMessage),
  ];
  // This yields a text such as ` with web and db on B`. Each half is left out if it has no names.
  const similarText = `${similarSubjects && ` with ${similarSubjects}`}${similarHosts && ` on ${similarHosts}`}`;
  return {
    message: `${hostPrefix}${message}${similarText && `; similar problems${similarText}`}`,
    hint,
  };
}
