// The simulation without a rule is the same text with a few changes, so the page does not contain it many times.

/** Replaces `length` characters of the simulation at `at` by `text`. */
export interface Patch {
  readonly at: number;
  readonly length: number;
  readonly text: string;
}

/** `after` must differ from `before` in a single place. */
export function difference(before: string, after: string): Patch {
  let at = 0;
  while (before[at] === after[at] && at < before.length) at += 1;
  let end = 0;
  while (
    before.at(-1 - end) === after.at(-1 - end) &&
    end < Math.min(before.length, after.length) - at
  )
    end += 1;
  return { at, length: before.length - at - end, text: after.slice(at, after.length - end) };
}

export function patched(text: string, patches: readonly Patch[]): string {
  return patches.reduce(
    (before, { at, length, text: other }) =>
      before.slice(0, at) + other + before.slice(at + length),
    text,
  );
}
