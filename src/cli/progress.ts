// Shows a progress line during operations that take more than a second: what we're waiting for, how
// long we've waited, and the timeout. It only appears on a terminal, and is erased afterward.

import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Refusal } from '../base/pure/refusal.ts';
import { escapeText, type Io, truncate } from './output.ts';

const REDRAW_INTERVAL_MS = 1000;
const POLL_INTERVAL_MS = 200;
const CLEAR_LINE = '\r\u001b[K';

/** Whether a progress line is on the screen, and has to be erased before we print anything. */
let isProgressShown = false;

/** Prints a sentence for the user, above the progress line. */
export function printNotice({ err }: Io, sentence: string): void {
  err.write(`${isProgressShown ? CLEAR_LINE : ''}${escapeText(sentence)}\n`);
}

/**
 * Runs `work`, and shows a progress line meanwhile. `describeActivity` supplies the text, once a
 * second. `timeoutMs` is only displayed, so `work` has to enforce it.
 */
export async function withProgress<T>(
  { err }: Io,
  describeActivity: () => string,
  timeoutMs: number,
  work: () => Promise<T>,
): Promise<T> {
  if (!err.isTerminal) return await work();
  const startedMs = performance.now();
  const timer = setInterval(() => {
    const seconds = Math.round((performance.now() - startedMs) / 1000);
    const line = `${escapeText(describeActivity())} (${seconds} s of ${Math.ceil(timeoutMs / 1000)} s)`;
    err.write(`${CLEAR_LINE}${truncate(line, (err.columns ?? 80) - 1)}`);
    isProgressShown = true;
  }, REDRAW_INTERVAL_MS);
  try {
    return await work();
  } finally {
    clearInterval(timer);
    if (isProgressShown) err.write(CLEAR_LINE);
    isProgressShown = false;
  }
}

/**
 * Polls `check` until it succeeds or `timeoutMs` has passed, and returns its last result. `check`
 * returns null for success, or else a text that says what is missing. We show that text as
 * progress.
 */
export function waitFor(
  io: Io,
  timeoutMs: number,
  check: (remainingMs: number) => Promise<Refusal>,
): Promise<Refusal> {
  const deadlineMs = performance.now() + timeoutMs;
  let missing: Refusal = 'asking the agent';
  const poll = async (): Promise<Refusal> => {
    for (; ; await sleep(POLL_INTERVAL_MS)) {
      missing = await check(deadlineMs - performance.now());
      if (missing === null || performance.now() + POLL_INTERVAL_MS >= deadlineMs) return missing;
    }
  };
  return withProgress(io, () => missing?.split('\n')[0] ?? '', timeoutMs, poll);
}
