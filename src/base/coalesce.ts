/**
 * Returns a function that schedules `work` through `defer`. Further calls do nothing until the work
 * has started.
 */
export function coalesce(work: () => void, defer: (callback: () => void) => void): () => void {
  let isPending = false;
  return () => {
    if (isPending) return;
    isPending = true;
    defer(() => {
      isPending = false;
      work();
    });
  };
}
