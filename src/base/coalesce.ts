/**
 * Returns a function that asks for `work` to be done later, at a time that `defer` chooses. However
 * often it is called until then, the work is done once.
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
