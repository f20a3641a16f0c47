// Sends the messages of one alert hook. alerts.ts explains the design.
//
// At each *poll*, the agent's periodic search for problems, we compare the current problems with
// the last message's *receipt*, the record of what it said (receipts.ts). If a new message is due
// (alert-reasons.ts), we run the hook. The hosts with this hook have a fixed sending order, and we
// first give the hosts ahead of us a chance to send.

import type { GossipDependencies } from '../../agent/peers/gossiped-json.ts';
import { hasCode } from '../../agent/problems/problem-codes.ts';
import type { HostProblemJson } from '../../api-types.ts';
import { keyOf, keysOf, type Situation, type Span, shortHash } from './alert-content.ts';
import { type Comparison, Reasons } from './alert-reasons.ts';
import { alertText } from './alert-text.ts';
import type { Episodes } from './episodes.ts';
import type { HookOptions } from './hook-settings.ts';
import type { Hooks } from './hooks.ts';
import { type Exchange, RECEIPTS_PREFIX, type Receipt, Receipts } from './receipts.ts';
import { Retries } from './retries.ts';
import { UnconfirmedRepairs } from './unconfirmed-repairs.ts';

/** We only say that all is well after this long with a majority, no problem and no silent host. */
const ALL_CLEAR_AFTER_MS = 60_000;
/** We wait this long for each host ahead of us, so that it has time to poll and run its command. */
const STAGGER_MS = 15_000;
/**
 * After our own hook stops failing, other hosts get this long to retry their hooks before our
 * messages mention their failures.
 */
const PEER_RETRY_GRACE_MS = 3 * 60_000;

interface SenderDependencies extends GossipDependencies {
  readonly hooks: Pick<Hooks, 'run'>;
  /** Called after each run of the hook. */
  readonly onResult: () => void;
}

/** What the runs of a hook's command on this host have shown. */
type HookState =
  /** It has never run, or it failed and we no longer have anything to send. */
  | { readonly kind: 'untested' }
  /** Its last run was a success. */
  | { readonly kind: 'working' }
  /** Its last run failed, and we still have a reason to try again. */
  | { readonly kind: 'failing'; readonly failure: string };

/** Returns the state of a hook after a run. `failure` is null if the run succeeded. */
export function stateAfterRun(failure: string | null): HookState {
  return failure === null ? { kind: 'working' } : { kind: 'failing', failure };
}

/** What we know about a hook from before this agent started. */
export interface RestoredHook {
  readonly state: HookState;
  readonly downtime: Span;
}

/** What we compare between two polls, to decide whether a failed hook deserves an early retry. */
interface Circumstances {
  /**
   * A reload of the settings creates a new `HookOptions` even if the hook is unchanged. That lets
   * us detect reloads.
   */
  readonly hook: HookOptions;
  readonly last: Receipt | null;
  readonly episodeCount: number;
  readonly hasMajority: boolean;
}

export class AlertSender {
  /** Identifies the hook. It's a hash, because the command itself may contain a password. */
  readonly id: string;
  /** The `subject` of the `hook-failed` problem that we report if this hook fails. */
  readonly subject: string;
  readonly receipts: Receipts;
  readonly episodes: Episodes;
  readonly #deps: SenderDependencies;
  /** When this host's agent was down before we started, or null if we don't know. */
  readonly #downtime: Span | null;
  readonly #unconfirmedRepairs = new UnconfirmedRepairs();
  readonly #reasons = new Reasons();
  readonly #retries = new Retries();
  #state: HookState;
  /** The circumstances at the previous poll, or null before the first one. */
  #previousCircumstances: Circumstances | null = null;
  /** When we last saw a problem, a silent host or no majority, or else when we started. */
  #lastTroubleAtMs: number;
  /**
   * When the only thing wrong was last an *unconfirmed repair*: a problem has vanished, but a
   * host's restart may just be hiding it (unconfirmed-repairs.ts).
   */
  #lastUnconfirmedAtMs = Number.NEGATIVE_INFINITY;
  #lastFailingAtMs = Number.NEGATIVE_INFINITY;
  #isHookRunning = false;

  constructor(
    command: string,
    episodes: Episodes,
    restored: RestoredHook | null,
    deps: SenderDependencies,
  ) {
    this.id = shortHash(command);
    this.subject = `alert (${this.id})`;
    const beganAt = (key: string) => episodes.unbrokenSince(key, deps.clock.nowMs());
    this.receipts = new Receipts(RECEIPTS_PREFIX + this.id, beganAt, deps);
    this.episodes = episodes;
    this.#deps = deps;
    this.#downtime = restored?.downtime ?? null;
    this.#state = restored?.state ?? { kind: 'untested' };
    this.#lastTroubleAtMs = deps.clock.nowMs();
  }

  get state(): HookState {
    return this.#state;
  }

  /** Handles one poll, and runs the hook if a message is due and our wait is over. */
  update(hook: HookOptions, situation: Situation): void {
    if (this.#state.kind === 'failing') this.#lastFailingAtMs = situation.nowMs;
    const comparison = this.#exchangeAndCompare(this.#withoutStaleHookFailures(situation));
    this.#updateReasons(comparison);
    this.#updateRetries(hook, comparison);
    if (this.#maySend(comparison)) void this.#send(hook, comparison);
  }

  /** Removes the reports of failed alert hooks that are probably out of date. */
  #withoutStaleHookFailures(situation: Situation): Situation {
    const problems = situation.problems.filter(
      (problem) => !this.#isStaleHookFailure(problem, situation.nowMs),
    );
    return { ...situation, problems };
  }

  #isStaleHookFailure(problem: HostProblemJson, nowMs: number): boolean {
    if (!hasCode(problem, 'hook-failed') || !problem.subject?.startsWith('alert (')) return false;
    // A message needn't say that the very hook that sends it is failing. If the message arrives,
    // the hook works again.
    if (problem.subject === this.subject && problem.host === this.#deps.view().name) return true;
    // If our hook failed recently too, the network or mail server was probably down for everybody,
    // and the other host just hasn't retried yet. But if the last message already listed that
    // host's failure, we keep it, or it would look resolved.
    const isAlreadyReported = this.#previousCircumstances?.last?.open.includes(keyOf(problem));
    return !isAlreadyReported && nowMs - this.#lastFailingAtMs < PEER_RETRY_GRACE_MS;
  }

  /** Exchanges receipts with the other hosts, and records when each problem began and ended. */
  #exchangeAndCompare(situation: Situation): Comparison {
    const { nowMs, problems, hasMajority, silentHosts } = situation;
    const { listed, present } = keysOf(situation);
    const exchange = this.#withUnconfirmedRepairsOpen(
      this.receipts.exchange(present),
      situation,
      listed,
    );
    this.episodes.update(situation, listed, exchange);

    if (problems.length > 0 || !hasMajority || silentHosts.length > 0) {
      this.#lastTroubleAtMs = nowMs;
    } else if (this.#unconfirmedRepairs.hasAny) this.#lastUnconfirmedAtMs = nowMs;
    const isCalm = nowMs - this.#lastTroubleAtMs >= ALL_CLEAR_AFTER_MS;
    const isAllClear = isCalm && exchange.stillOpen.size === 0 && !this.#unconfirmedRepairs.hasAny;
    return { ...exchange, situation, listed, isAllClear };
  }

  /**
   * Keeps the last message's problems in `stillOpen` while a restart may be hiding them
   * (unconfirmed-repairs.ts). A new agent does this for all of them at first. So we don't gossip
   * these additions, or a long rolling restart would keep every problem open on all hosts.
   */
  #withUnconfirmedRepairsOpen(
    exchange: Exchange,
    situation: Situation,
    listed: Comparison['listed'],
  ): Exchange {
    const { last, stillOpen } = exchange;
    const lasting = [...listed].filter(([, problem]) => situation.lasting.has(problem));
    this.#unconfirmedRepairs.update(
      new Set([...stillOpen.keys(), ...lasting.map(([key]) => key)]),
      situation,
    );
    const unconfirmed = (last?.open ?? [])
      .filter((key) => this.#unconfirmedRepairs.has(key))
      .map((key) => [key, Number.POSITIVE_INFINITY] as const);
    return { ...exchange, stillOpen: new Map([...unconfirmed, ...stillOpen]) };
  }

  #updateReasons(comparison: Comparison): void {
    const doesHookWork = this.#state.kind === 'working';
    this.#reasons.update({ ...comparison, episodes: this.episodes, doesHookWork });
    // With nothing to send, we won't retry, so no success will clear the failure. We forget it, or
    // we would report it forever.
    if (this.#state.kind === 'failing' && this.#reasons.isEmpty) this.#state = { kind: 'untested' };
  }

  #updateRetries(hook: HookOptions, { situation, last, hostsAhead }: Comparison): void {
    const { nowMs, hasMajority } = situation;
    const current = { hook, last, episodeCount: this.episodes.size, hasMajority };
    if (
      this.#previousCircumstances !== null &&
      isWorthRetrying(this.#previousCircumstances, current, hostsAhead)
    ) {
      this.#retries.shortenBackoff(nowMs);
    }
    this.#previousCircumstances = current;
  }

  #maySend({ situation: { nowMs }, hostsAhead }: Comparison): boolean {
    if (this.#isHookRunning || this.#retries.isBackingOff(hostsAhead, nowMs)) return false;
    // While an unconfirmed repair is all that is left, we can neither list the problem nor say that
    // all is well. So we only send for incidents, such as a failover. All hosts confirm the repair
    // at about the same time. We count the wait for the hosts ahead of us from that time, or else
    // all hosts would send at once.
    const dueAtMs = this.#reasons.dueAtMs(this.#lastUnconfirmedAtMs + 1);
    return nowMs >= dueAtMs + hostsAhead * STAGGER_MS;
  }

  /** Runs the hook, and records a receipt if it succeeds. */
  async #send(hook: HookOptions, comparison: Comparison): Promise<void> {
    const { clock, hooks, onResult } = this.#deps;
    const { input, contents } = this.#compose(comparison);

    this.#isHookRunning = true;
    const failure = await hooks.run(hook, input);
    this.#isHookRunning = false;

    this.#state = stateAfterRun(failure);
    onResult();
    const sentAtMs = clock.nowMs();
    this.#retries.record(failure !== null, sentAtMs);
    if (failure !== null) return;
    this.#reasons.clear();
    this.receipts.record({ sentAtMs, ...contents });
  }

  /** Returns the `input` for the hook's command, and the `contents` of the receipt. */
  #compose({ situation, listed, stillOpen, last, isAllClear }: Comparison) {
    const { episodes } = this;
    const self = this.#deps.view().name;
    const open = [...listed.keys()];
    const earlier = episodes.ended(new Set([...open, ...stillOpen.keys()]));
    const alert = {
      self,
      open: situation.problems.map((problem) => episodes.withTimeSpan(problem, situation)),
      earlier,
      isAllClear,
      // If no host has a receipt of an earlier message, all hosts may have been down together. We
      // then mention our own downtime, because "All is well" alone would hide the outage.
      downtime: last === null ? this.#downtime : null,
      remark: this.#remark(self, situation),
    };
    const input = {
      type: 'alert',
      occurredAt: new Date().toISOString(),
      text: alertText(alert, situation),
      isAllClear,
      problems: situation.problems,
      earlier: earlier.map(({ problem }) => problem),
    };
    return { input, contents: { isAllClear, open, earlier: earlier.map(({ id }) => id) } };
  }

  /** Returns a sentence that explains why the operator may get a duplicate, or ''. */
  #remark(self: string, { isVoter }: Situation): string {
    if (this.#state.kind === 'failing') {
      return `This is a retry, because the hook failed on ${self}: ${this.#state.failure}.`;
    }
    return this.#state.kind === 'untested' && isVoter
      ? `This tests the hook on ${self}. Expect one such message from each voter.`
      : '';
  }
}

/** Returns whether something has changed that justifies cutting the backoff short. */
function isWorthRetrying(before: Circumstances, now: Circumstances, hostsAhead: number): boolean {
  // The command may work again if the settings were reloaded. It may also work if another host has
  // just sent a message, because that host runs the same command.
  if (now.hook !== before.hook || now.last !== before.last) return true;
  // A command that fails may still deliver its message, for example by email but not by chat. So
  // the first host in the order also retries early when it has something new to say.
  const hasSituationChanged =
    now.episodeCount !== before.episodeCount || now.hasMajority !== before.hasMajority;
  return hostsAhead === 0 && hasSituationChanged;
}
