// If this fails, `npm run bench -- pauses` prints the new table for partitions.md.
//
// @module-tag slow

import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { PROFILES } from '../../../src/base/pure/timings.ts';
import { parsePage } from '../../support/markdown.ts';
import { toleratedRoundTripMs } from '../round-trips.ts';

const page = parsePage(
  readFileSync(new URL('../../../src/manual/partitions.md', import.meta.url), 'utf8'),
);

test.each(Object.values(PROFILES))(
  'the manual has the round trip that $profile suits',
  (timings) => {
    const [, documented] = page.rows('Profile').find(([name]) => name === timings.profile)!;
    expect(documented).toBe(`${toleratedRoundTripMs(timings)} ms`);
  },
);
