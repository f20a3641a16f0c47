// Waits for a real event, such as a packet or a closed socket, by checking a condition again and again.

const PAUSE_MS_MAX = 100;

/** `what` can be a function, to say what was seen last. The pauses grow, so that a long wait leaves the CPU to what it waits for. */
export async function until(
  condition: () => boolean | Promise<boolean>,
  what: string | (() => string) = String(condition),
  timeoutMs = 10_000,
): Promise<void> {
  const startMs = performance.now();
  while (!(await condition())) {
    const waitedMs = performance.now() - startMs;
    if (waitedMs > timeoutMs)
      throw new Error(
        `timed out after ${timeoutMs} ms waiting until ${typeof what === 'string' ? what : what()}`,
      );
    await new Promise((resolve) => setTimeout(resolve, Math.min(PAUSE_MS_MAX, 2 + waitedMs / 10)));
  }
}
