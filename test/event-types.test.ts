// api-types.ts declares the events. The compiler checks most other places against it where they are
// written. These are the rest, and they too fail in `tsc` rather than at run time.

import { expectTypeOf, test } from 'vitest';
import type { EventJson } from '../src/api-types.ts';
import type { ClusterEvent } from '../src/library/index.ts';
import type { CoreEvent } from '../src/quorum/index.ts';

/** The fields that at least one member of a union has. */
type FieldOf<Union> = Union extends unknown ? keyof Union : never;

test("the API declares every field of the core's events", () => {
  // `eventOfCore` renames `holder` to `member`.
  expectTypeOf<Exclude<FieldOf<CoreEvent>, keyof EventJson>>().toEqualTypeOf<'holder'>();
});

test("every field that the API declares belongs to one of the library's events", () => {
  expectTypeOf<FieldOf<ClusterEvent>>().toEqualTypeOf<keyof EventJson>();
});
