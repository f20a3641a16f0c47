// Assertions for bugs in quorate itself. Bad input is never an assertion: it is a value with a reason. If an assertion fails, the process
// stops, and the simulator prints the seed.

export class AssertionError extends Error {
  override readonly name = 'AssertionError';
}

export function assert(isTrue: boolean, claim: string): asserts isTrue {
  if (!isTrue) throw new AssertionError(claim);
}

/** Ends a switch over a union, so that the compiler reports switches that lack a case. */
export function assertNever(value: never): never {
  throw new AssertionError(`unexpected value ${JSON.stringify(value)}`);
}
