// Makes `instanceof` work across copies of this package.
//
// A program can load it several times over: as an ES module, as CommonJS, and inside
// `quorate/testing`. Each copy has its own error classes, so we compare names, not prototypes.

/** Whether `thrown` is our error called `name`. Ours always have a `hint`, unlike namesakes. */
export function isError(thrown: unknown, name: string): boolean {
  const { name: thrownName, hint } = Object(thrown) as {
    readonly name?: unknown;
    readonly hint?: unknown;
  };
  return thrownName === name && typeof hint === 'string';
}
