// Publishes this host's problems, and reads those of its peers. The problems travel as one of the
// host's *values*, the key-value pairs that gossip spreads.

import {
  type GossipDependencies,
  JsonValues,
  takeWhileFits,
} from '../../agent/peers/gossiped-json.ts';
import { peersOf } from '../../agent/peers/peers.ts';
import type { HostProblemJson } from '../../api-types.ts';
import { integer, list, object, text } from '../../base/schema.ts';
import { LIMITS } from '../../quorum/index.ts';
import { kindOf } from './problem-kinds.ts';

const PROBLEMS_KEY = 'problems';
/**
 * The maximum size of our gossiped problems. All of a host's values share one size limit
 * (agent/peers/gossiped-json.ts).
 */
const PROBLEMS_BYTES_MAX = 10 * 1024;
const PROBLEM_COUNT_MAX = 16;
const SENTENCE_LENGTH_MAX = 600;

/**
 * The minimum time between updates that only change the wording of our problems. Many messages keep
 * changing, such as "down for 6m".
 */
const REWORD_INTERVAL_MS = 55_000;

/** A problem as it is gossiped. Its code may be one that this version doesn't know. */
export type SharedProblem = Omit<HostProblemJson, 'host'>;

export const parseSentence = text(SENTENCE_LENGTH_MAX);
const parseProblem = object(
  { code: text(40, /^[a-z][a-z-]*$/), message: parseSentence, hint: parseSentence },
  { subject: parseSentence, count: integer(0, LIMITS.membersMax) },
);
const parseProblems = list(parseProblem, PROBLEM_COUNT_MAX);

export class PeerReports {
  readonly values: JsonValues;
  readonly #deps: GossipDependencies;

  constructor(dependencies: GossipDependencies) {
    this.#deps = dependencies;
    this.values = new JsonValues(dependencies);
  }

  /**
   * Gossips our problems. Pass the most important ones first, because the last ones may not fit.
   */
  shareProblems(problems: readonly SharedProblem[]): void {
    const candidates = problems
      .slice(0, PROBLEM_COUNT_MAX)
      .map((problem) => parseProblem(truncateTexts(problem)))
      .filter((problem) => problem !== undefined);
    const shared = takeWhileFits(candidates, PROBLEMS_BYTES_MAX, (problem) =>
      Buffer.byteLength(JSON.stringify(problem)),
    );
    const versioned = this.values.publishedValues()?.find(PROBLEMS_KEY);
    if (versioned === undefined && shared.length === 0) return;
    const isRecent = versioned !== undefined && this.values.ageMsOf(versioned) < REWORD_INTERVAL_MS;
    if (
      isRecent &&
      identityOf(this.values.parse(versioned, parseProblems) ?? []) === identityOf(shared)
    ) {
      return;
    }
    this.values.publish({ [PROBLEMS_KEY]: shared.length === 0 ? null : JSON.stringify(shared) });
  }

  /** Returns the problems that other hosts have gossiped. */
  problems(): readonly (SharedProblem & { readonly host: string })[] {
    // Some problems, such as `no-majority`, are outdated once their host has a *session*, which
    // means that the voters have admitted it. While we are fenced, our list of sessions may be old,
    // so we keep those problems.
    const areSessionsCurrent = this.#deps.view().state !== 'fenced';
    return peersOf(this.#deps).flatMap(({ name, values, hasSession }) => {
      const problems = this.values.parse(values.find(PROBLEMS_KEY), parseProblems) ?? [];
      return problems
        .filter(
          (problem) => !(areSessionsCurrent && hasSession && kindOf(problem).isEndedByJoining),
        )
        .map((problem) => ({ ...problem, host: name }));
    });
  }
}

/** Returns a string that is equal for two lists of the same problems, whatever their wording. */
function identityOf(problems: readonly SharedProblem[]): string {
  return JSON.stringify(problems.map(({ code, subject }) => [code, subject]));
}

function truncateTexts(problem: SharedProblem): unknown {
  const truncate = (value: unknown) =>
    typeof value === 'string' ? value.slice(0, SENTENCE_LENGTH_MAX) : value;
  return Object.fromEntries(Object.entries(problem).map(([key, value]) => [key, truncate(value)]));
}
