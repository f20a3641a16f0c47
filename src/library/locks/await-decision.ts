// Reads the agent's answers to one lock request until the request is decided.
//
// A job requests its lock with a *tick*, the scheduled time of one run. One program gets to run
// each tick, and the others are told that it has already run.

import type { LeaseHeldJson, LeaseMessageJson } from '../../api-types.ts';
import type { LeaseClient } from '../../run/lease-client.ts';
import { isHeld } from '../../run/lease-holder.ts';
import { LockError, type Unavailable } from '../cluster.ts';
import { type ObtainOptions, type UnavailableResult, unavailable } from './lock-source.ts';

export type Decision =
  | { readonly kind: 'granted'; readonly grant: LeaseHeldJson }
  | UnavailableResult
  /** The caller has stopped waiting. */
  | { readonly kind: 'canceled' }
  /** The agent's stream of answers ended without a decision, so we have to ask again. */
  | { readonly kind: 'undecided' };

/** What one message means for this request. */
type Answer =
  | { readonly kind: 'granted'; readonly grant: LeaseHeldJson }
  | { readonly kind: 'already-run' }
  /**
   * Another program was granted the tick, but may not have started the job yet. A scheduled job
   * keeps waiting, so that it can run the tick if that program hangs.
   */
  | { readonly kind: 'provisionally-run' }
  /** We would have to wait, which `ifAvailable` rules out. */
  | { readonly kind: 'refused'; readonly reason: Unavailable }
  | { readonly kind: 'waiting' };

/** Reads the stream until the request is decided, the stream ends, or `signal` aborts. */
export async function awaitDecision(
  client: LeaseClient,
  options: ObtainOptions,
  onMessage: (message: LeaseMessageJson) => void,
  signal: AbortSignal,
): Promise<Decision> {
  if (signal.aborted) return { kind: 'canceled' };
  const close = (): void => client.close();
  signal.addEventListener('abort', close);

  let answer: Answer = { kind: 'waiting' };
  try {
    while (answer.kind === 'waiting' || answer.kind === 'provisionally-run') {
      const message = await client.next();
      if (message === null) break;
      onMessage(message);
      answer = interpret(message, options);
      if (answer.kind === 'waiting' || answer.kind === 'refused') explainWait(message, options);
    }
  } catch (error) {
    // Canceling closes the stream, which may make `next` throw. If another program has the tick, we
    // ignore the error and return `done`, so that the caller doesn't report the run as missed.
    const isTickTaken = signal.aborted && answer.kind === 'provisionally-run';
    if (!isTickTaken) throw error;
  } finally {
    signal.removeEventListener('abort', close);
  }
  return decide(answer, signal.aborted);
}

/** Returns what a message means for this request. Throws if this host's clock is wrong. */
function interpret(message: LeaseMessageJson, options: ObtainOptions): Answer {
  if (isHeld(message)) return { kind: 'granted', grant: message };
  const { cause } = message;
  if (cause === 'clock-skew') {
    const hint = 'correct the wrong clock: `timedatectl` shows whether it is synchronized';
    throw new LockError('wrong-clock', message.reason, hint);
  }
  if (cause === 'already-run') {
    return {
      kind: options.keepsWaiting && message.isProvisional ? 'provisionally-run' : 'already-run',
    };
  }
  if (!options.ifAvailable || cause === 'deciding') return { kind: 'waiting' };
  // `drained`, or no cause at all, means that this host can't hold locks right now. We report both
  // as `fenced`.
  return { kind: 'refused', reason: cause === 'taken' || cause === 'stopped' ? cause : 'fenced' };
}

/** Tells `onWait` why the agent hasn't granted the lock. */
function explainWait(message: LeaseMessageJson, { onWait }: ObtainOptions): void {
  if (isHeld(message)) return;
  const { reason, holder = null, cause } = message;
  onWait({ reason, holder }, cause === 'deciding');
}

/**
 * Turns the last answer into a decision. If another program has the tick, the decision is `done`
 * (already run) even for a canceled request, so that the run doesn't count as missed.
 */
function decide(lastAnswer: Answer, isCanceled: boolean): Decision {
  if (lastAnswer.kind === 'already-run') return unavailable('done');
  if (isCanceled && lastAnswer.kind === 'provisionally-run') return unavailable('done');
  if (isCanceled) return { kind: 'canceled' };
  if (lastAnswer.kind === 'granted') return lastAnswer;
  if (lastAnswer.kind === 'refused') return unavailable(lastAnswer.reason);
  return { kind: 'undecided' };
}
