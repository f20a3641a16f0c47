// Makes `instanceof` work across copies of this package.
//
// A program can load the package several times over: as an ES module, as CommonJS, and inside
// `quorate/testing`. Each copy has its own error classes, so we compare names, not prototypes.

/**
 * Returns whether `thrown` is the library's error called `name`. Another package could use the same
 * name, so we also require a `hint`, which each of the library's error classes has.
 */
export function isErrorNamed(thrown: unknown, name: string): boolean {
  const { name: thrownName, hint } = Object(thrown) as {
    readonly name?: unknown;
    readonly hint?: unknown;
  };
  return thrownName === name && typeof hint === 'string';
}
