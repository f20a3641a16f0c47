// Publishes this host's problems as gossiped values, and reads those of its peers.

import { type GossipDependencies, JsonValues, takeWhileFits } from '../../agent/peers/gossiped.ts';
import { peersOf } from '../../agent/peers/peers.ts';
import type { HostProblemJson } from '../../api-types.ts';
import { list, text } from '../../base/schema.ts';
import { type Entry, LIMITS, NAME_PATTERN } from '../../quorum/index.ts';
import { kindOf } from './problem-kinds.ts';
import { parseProblem, truncateTexts } from './problem-schemas.ts';

const PROBLEMS_KEY = 'problems';
/** The hosts that `quorate leave NAME` has removed for good. */
const FORGOTTEN_KEY = 'forgotten';
/** Our share of this host's values. agent/peers/gossiped.ts explains why it is fixed. */
const PROBLEMS_BYTES_MAX = 10 * 1024;
const COUNT_MAX = { problems: 16, forgotten: 16 } as const;

/** Messages contain numbers, such as "down for 6m". A new wording alone waits this long. */
const REWORD_MS = 55_000;
/** Changes of the member list within this time are handled together. */
const COALESCE_MS = 500;

/** Its code may be one that this version doesn't know. */
type SharedProblem = Omit<HostProblemJson, 'host'>;

const parseProblems = list(parseProblem, COUNT_MAX.problems);
const parseForgotten = list(text(LIMITS.nameLengthMax, NAME_PATTERN), COUNT_MAX.forgotten);

export class PeerReports {
  /** Called when a peer's problems have changed. */
  onChange: () => void = () => {};
  /** `quorate leave NAME` was run on another host. */
  onForgotten: (name: string) => void = () => {};
  readonly values: JsonValues;
  readonly #deps: GossipDependencies;
  readonly #received = new WeakSet<Entry>();
  #problemEntryCount = 0;
  #isReceiveDue = false;
  #forgotten: readonly string[] = [];

  constructor(dependencies: GossipDependencies) {
    this.#deps = dependencies;
    this.values = new JsonValues(dependencies);
  }

  /** Tells the other agents to stop missing this host. */
  forget(name: string): void {
    this.#forgotten = [name, ...this.#forgotten].slice(0, COUNT_MAX.forgotten);
    this.values.publish({ [FORGOTTEN_KEY]: JSON.stringify(this.#forgotten) });
  }

  /** The most important problem comes first, because the last ones may not fit. */
  shareProblems(problems: readonly SharedProblem[]): void {
    const candidates = problems
      .slice(0, COUNT_MAX.problems)
      .flatMap((problem) => parseProblem(truncateTexts(problem)) ?? []);
    const shared = takeWhileFits(candidates, PROBLEMS_BYTES_MAX, (problem) =>
      Buffer.byteLength(JSON.stringify(problem)),
    );
    const entry = this.values.own()?.entry(PROBLEMS_KEY);
    const isRecent = entry !== undefined && this.values.ageOf(entry) < REWORD_MS;
    if (
      isRecent &&
      identityOf(this.values.parse(entry, parseProblems) ?? []) === identityOf(shared)
    )
      return;
    this.values.publish({ [PROBLEMS_KEY]: shared.length === 0 ? null : JSON.stringify(shared) });
  }

  /** Call this whenever the member list may have changed. It's cheap enough for every packet. */
  scheduleReceive(): void {
    if (this.#isReceiveDue) return;
    this.#isReceiveDue = true;
    this.#deps.after(COALESCE_MS, () => {
      this.#isReceiveDue = false;
      this.#receive();
    });
  }

  /** The problems of other hosts. */
  problems(): readonly (SharedProblem & { readonly host: string })[] {
    return peersOf(this.#deps).flatMap(({ name, values, hasSession }) => {
      const problems = this.values.parse(values.entry(PROBLEMS_KEY), parseProblems) ?? [];
      return problems
        .filter((problem) => !(hasSession && kindOf(problem).isEndedByJoining))
        .map((problem) => ({ ...problem, host: name }));
    });
  }

  #receive(): void {
    const peers = peersOf(this.#deps);
    const entriesOf = (key: string): Entry[] =>
      peers.flatMap(({ values }) => values.entry(key) ?? []);
    const forgotten = entriesOf(FORGOTTEN_KEY).filter((entry) => !this.#received.has(entry));
    for (const entry of forgotten)
      for (const name of this.values.parse(entry, parseForgotten) ?? []) this.onForgotten(name);

    const problems = entriesOf(PROBLEMS_KEY);
    const hasChanged =
      problems.length !== this.#problemEntryCount ||
      problems.some((entry) => !this.#received.has(entry));
    this.#problemEntryCount = problems.length;
    for (const entry of [...forgotten, ...problems]) this.#received.add(entry);
    if (hasChanged) this.onChange();
  }
}

function identityOf(problems: readonly SharedProblem[]): string {
  return JSON.stringify(problems.map(({ code, subject }) => [code, subject]));
}
