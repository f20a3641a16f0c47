// Assertions catch bugs in quorate itself. Bad input never fails an assertion; it is reported as a
// value with a reason. When an assertion does fail, the process stops, and the simulator prints the
// seed.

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
