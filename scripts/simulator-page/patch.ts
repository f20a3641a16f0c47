// Removing a rule changes only a few characters of the bundle, so the page carries one copy of the
// simulation and a patch for each rule.

/** Replaces the `length` characters at offset `at` with `text`. */
export interface Patch {
  readonly at: number;
  readonly length: number;
  readonly text: string;
}

/** The patch that turns `before` into `after`, assuming that they differ in one place. */
export function difference(before: string, after: string): Patch {
  let at = 0;
  while (before[at] === after[at] && at < before.length) at += 1;
  let end = 0;
  while (
    before.at(-1 - end) === after.at(-1 - end) &&
    end < Math.min(before.length, after.length) - at
  ) {
    end += 1;
  }
  return { at, length: before.length - at - end, text: after.slice(at, after.length - end) };
}

export function patched(text: string, patches: readonly Patch[]): string {
  return patches.reduce(
    (before, { at, length, text: other }) =>
      before.slice(0, at) + other + before.slice(at + length),
    text,
  );
}
