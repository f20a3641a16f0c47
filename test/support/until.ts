// Polls a condition, to wait for a real-world event such as a packet or a closed socket.

const PAUSE_MS_MAX = 100;
/**
 * On a busy machine, just starting a process can take over ten seconds. This only has to expire
 * before the test does, so that the failure says what we were waiting for.
 */
const TIMEOUT_MS = 45_000;

/**
 * Pass a function as `what` to report the last thing seen. Polling backs off, so that a long wait
 * leaves the CPU to whatever we're waiting for.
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
