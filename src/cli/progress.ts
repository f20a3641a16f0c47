// Shows a progress line for operations that take longer than a second: what the command waits for, how long it has waited, and the timeout.
// The line disappears when the operation ends. Without a terminal nothing is printed, because scripts read the output.

import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { cut, escapeText, type Io } from './output.ts';

const EVERY_MS = 1000;
const POLL_INTERVAL_MS = 200;
const CLEAR_LINE = '\r\u001b[K';

let isShown = false;

/** Prints a sentence for the user, above the progress line. */
export function printNotice({ err }: Io, sentence: string): void {
  err.write(`${isShown ? CLEAR_LINE : ''}${escapeText(sentence)}\n`);
}

/** `what` is called every second. */
export async function waiting<T>(
  { err }: Io,
  what: () => string,
  mostMs: number,
  work: () => Promise<T>,
): Promise<T> {
  if (!err.isTerminal) return await work();
  const startedMs = performance.now();
  const timer = setInterval(() => {
    const seconds = Math.round((performance.now() - startedMs) / 1000);
    const line = `${escapeText(what())} (${seconds} s, at most ${Math.ceil(mostMs / 1000)} s)`;
    err.write(`${CLEAR_LINE}${cut(line, (err.columns ?? 80) - 1)}`);
    isShown = true;
  }, EVERY_MS);
  try {
    return await work();
  } finally {
    clearInterval(timer);
    if (isShown) err.write(CLEAR_LINE);
    isShown = false;
  }
}

/** Polls `check` until it returns null. Any other result is shown as progress, and the last one is returned after a timeout. */
export function waitFor(
  io: Io,
  mostMs: number,
  check: (leftMs: number) => Promise<string | null>,
): Promise<string | null> {
  const endsAtMs = performance.now() + mostMs;
  let missing: string | null = 'asking the agent';
  const repeat = async (): Promise<string | null> => {
    for (; ; await sleep(POLL_INTERVAL_MS)) {
      missing = await check(endsAtMs - performance.now());
      if (missing === null || performance.now() + POLL_INTERVAL_MS >= endsAtMs) return missing;
    }
  };
  return waiting(io, () => missing?.split('\n')[0] ?? '', mostMs, repeat);
}
