// A fault that fifty hosts or services share would fill the screen, so problems are merged by code
// and subject.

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
  const sorted = problems.toSorted((a, b) => rankOf(a) - rankOf(b));
  return [...new Set(sorted.map(({ code }) => code))].flatMap((code) => {
    const ofCode = sorted.filter((problem) => problem.code === code);
    const subjects = [...new Set(ofCode.map(({ subject }) => subject))];
    if (subjects.length > SUBJECTS_MAX) return lineOf(ofCode, self);
    const groups = subjects.map((name) => ofCode.filter(({ subject }) => subject === name));
    return groups.map((group) => lineOf(group, self));
  });
}

/** "a and b: the clock is 5 s off" is false if b's is 90 s off, so b is only called similar. */
function lineOf(group: readonly HostProblemJson[], self: string | null): ProblemGroupJson {
  const { message, hint, subject } = group[0]!;
  const names = (field: 'host' | 'subject', problems = group): string =>
    formatNames([...new Set(problems.flatMap((problem) => problem[field] ?? []))]);
  const same = group.filter((problem) => problem.message === message);
  const similar = group.filter((problem) => problem.message !== message);
  const others = group.filter((problem) => problem.subject !== subject);
  const [hosts, on, about] = [
    names('host', same),
    names('host', similar),
    names('subject', others),
  ];
  const where = hosts === '' || names('host') === self ? '' : `${hosts}: `;
  const rest = `${about && ` for ${about}`}${on && ` on ${on}`}`;
  return { message: `${where}${message}${rest && `; similar${rest}`}`, hint };
}

/** Ranked problems, such as work that isn't running, then cluster-wide ones, then the rest. */
function rankOf(problem: HostProblemJson): number {
  return kindOf(problem).rank ?? (problem.host === null ? 2 : 3);
}
