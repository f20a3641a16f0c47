// Polls a condition, to wait for a real-world event such as a packet or a closed socket.

/** The longest pause between two polls. */
const PAUSE_MS_MAX = 100;
/**
 * The default timeout. On a busy machine, just starting a process can take over ten seconds. But we
 * must time out before the test does, because only our error says what we were waiting for.
 */
const TIMEOUT_MS = 45_000;

/**
 * Waits until `condition` returns true, or throws after `timeoutMs`. Polling backs off, so that a
 * long wait leaves the CPU to whatever we're waiting for.
 *
 * `what` describes the condition in the error message. If it's a function, it's called at the
 * timeout, so it can include the last value that the test saw.
 */
export async function until(
  condition: () => boolean | Promise<boolean>,
  what: string | (() => string) = String(condition),
  timeoutMs = TIMEOUT_MS,
): Promise<void> {
  const startMs = performance.now();
  while (!(await condition())) {
    const waitedMs = performance.now() - startMs;
    if (waitedMs > timeoutMs) {
      throw new Error(
        `timed out after ${timeoutMs} ms waiting until ${typeof what === 'string' ? what : what()}`,
      );
    }
    await new Promise((resolve) => setTimeout(resolve, Math.min(PAUSE_MS_MAX, 2 + waitedMs / 10)));
  }
}
