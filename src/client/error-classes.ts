// A program can load this package several times: as an ES module, as CommonJS, and inside `quorate/testing`. Each copy
// has its own error classes, so their `instanceof` compares names.

/** All errors of this package have a `hint`. */
export function isError(thrown: unknown, name: string): boolean {
  const { name: own, hint } = Object(thrown) as {
    readonly name?: unknown;
    readonly hint?: unknown;
  };
  return own === name && typeof hint === 'string';
}
