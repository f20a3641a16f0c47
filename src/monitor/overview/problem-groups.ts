// A fault that fifty hosts or services share would fill the screen, so we merge their problems.

import type { HostProblemJson } from '../../api-types.ts';
import type { ProblemGroupJson } from '../monitor-types.ts';
import { kindOf } from '../problems/problem-kinds.ts';
import { formatNames } from './timeline.ts';

/** If a code has more subjects than this, they share one line. */
const SUBJECTS_MAX = 3;

/** Most important first. A line begins with its hosts, unless it only concerns `self`. */
export function groupProblems(
  problems: readonly HostProblemJson[],
  self: string | null,
): ProblemGroupJson[] {
  return groupsOf(problems, SUBJECTS_MAX).map((group) => lineOf(group, self));
}

/** The problems that share a line. */
export function groupsOf<Problem extends HostProblemJson>(
  problems: readonly Problem[],
  subjectsMax: number,
): Problem[][] {
  // Ranked problems, such as work that isn't running, then cluster-wide ones, then the rest.
  const rankOf = (problem: HostProblemJson) => kindOf(problem).rank ?? (problem.host ? 3 : 2);
  const sorted = problems.toSorted((a, b) => rankOf(a) - rankOf(b));
  return [...new Set(sorted.map(({ code }) => code))].flatMap((code) => {
    const ofCode = sorted.filter((problem) => problem.code === code);
    const subjects = [...new Set(ofCode.map(({ subject }) => subject))];
    if (subjects.length > subjectsMax) return [ofCode];
    return subjects.map((name) => ofCode.filter(({ subject }) => subject === name));
  });
}

/** "a and b: the clock is 5 s off" is false if b's is 90 s off, so b is only called similar. */
export function lineOf(group: readonly HostProblemJson[], self: string | null): ProblemGroupJson {
  const { host, message, hint, subject } = group[0]!;
  const names = (field: 'host' | 'subject', problems = group): string =>
    formatNames([
      ...new Set(problems.map((problem) => problem[field] ?? null).filter((name) => name !== null)),
    ]);
  const same = group.filter((problem) => problem.message === message);
  const similar = group.filter((problem) => problem.message !== message);
  const others = group.filter((problem) => problem.subject !== subject);
  const where = host === null || names('host') === self ? '' : `${names('host', same)}: `;
  const [about, on] = [names('subject', others), names('host', similar)];
  const rest = `${about && ` with ${about}`}${on && ` on ${on}`}`;
  return { message: `${where}${message}${rest && `; similar problems${rest}`}`, hint };
}
