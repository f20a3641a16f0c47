// Assertions catch bugs in quorate itself, and a failed one stops the process. Don't use them for
// bad input. Return a value that gives the reason instead.

export class AssertionError extends Error {
  override readonly name = 'AssertionError';
}

export function assert(isTrue: boolean, claim: string): asserts isTrue {
  if (!isTrue) throw new AssertionError(claim);
}

/** Ends a switch over a union, so that the compiler reports a missing case. */
export function assertNever(value: never): never {
  throw new AssertionError(`unexpected value ${JSON.stringify(value)}`);
}
