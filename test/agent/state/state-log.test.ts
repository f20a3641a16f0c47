// Tests that the log tells an interrupted write from damage, so that a voter never silently goes
// back to an earlier state, and that its records stay small.

import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { applyPatch, createPatch } from '../../../src/agent/state/patch.ts';
import { decodeState, encodeState } from '../../../src/agent/state/state-file.ts';
import {
  BLOCK_BYTES,
  checksumOf,
  encodeRecord,
  SECTOR_BYTES,
} from '../../../src/agent/state/state-log.ts';
import type { DurableState } from '../../../src/quorum/index.ts';
import { clusterStateOfVoters } from '../../support/data/cluster-states.ts';
import { durableState } from '../../support/data/durable-state.ts';
import { overwrite, tornWrites } from '../../support/fakes/fragile-disk.ts';

const REJECTED = 'rejected';

/** Every state has another name, so `nameLength` controls the length of its record. */
function stateOf(writeCount: number, nameLength = 600): DurableState {
  return durableState({ writeCount, clusterName: `ä${writeCount}`.padEnd(nameLength, 'x') });
}

/** A file with a snapshot of `first` and a record for each later state. */
function fileOf(first: DurableState, ...later: DurableState[]) {
  let { text, logEnd } = encodeState(first);
  // These tests decode thousands of files, so shorten the log without moving anything.
  text = text.replace('"logBytes":262144', '"logBytes": 24576').slice(0, logEnd.offset + 24_576);
  const offsets: number[] = [];
  for (const state of later) {
    const record = encodeRecord(logEnd, state);
    offsets.push(logEnd.offset);
    text = overwrite(text, record.text, logEnd.offset);
    logEnd = record.logEnd;
  }
  return { text, head: logEnd, offsets };
}

function writeCountIn(text: string): number | typeof REJECTED {
  const decoded = decodeState(text);
  return decoded.kind === 'state' ? decoded.state.writeCount : REJECTED;
}

describe('an interrupted write', () => {
  const { text, head } = fileOf(stateOf(0), stateOf(1));

  test('leaves the old or the new state, wherever the record ends in its sector', () => {
    const found = new Set<unknown>();
    for (let nameLength = 400; nameLength < 400 + SECTOR_BYTES; nameLength++) {
      const record = encodeRecord(head, stateOf(2, nameLength));
      for (const torn of tornWrites(text, record.text, head.offset)) found.add(writeCountIn(torn));
    }
    expect([...found]).toEqual([1, 2]);
  });

  test('of several blocks leaves the old state if any sector is missing', () => {
    const record = encodeRecord(head, stateOf(2, 3 * BLOCK_BYTES));
    const sectorCount = (3 * BLOCK_BYTES) / SECTOR_BYTES;
    fc.assert(
      fc.property(fc.uniqueArray(fc.nat(sectorCount), { minLength: 1 }), (missing) => {
        let torn = overwrite(text, record.text, head.offset);
        for (const sector of missing) {
          torn = overwrite(torn, '\t'.repeat(SECTOR_BYTES), head.offset + sector * SECTOR_BYTES);
        }
        expect(writeCountIn(torn)).toBe(1);
      }),
    );
  });
});

describe('a damaged log', () => {
  const { text, head, offsets } = fileOf(stateOf(0), stateOf(1), stateOf(2), stateOf(3));
  const [first, middle, last] = offsets as [number, number, number];

  test.each([
    ['a record in the middle', middle],
    ['the last record', last],
  ])('never gives an older state if a byte of %s changes', (_, start) => {
    const found = new Set<unknown>();
    for (let offset = start; offset <= text.indexOf('}\n', start) + 1; offset++) {
      for (const byte of ['9', '\0', '\t', '\n']) {
        found.add(writeCountIn(overwrite(text, byte, offset)));
      }
    }
    expect(found).toEqual(new Set([3, REJECTED]));
  });

  test('never gives an older state if any range turns into zeros, ones or noise', () => {
    const anyDamage = fc.oneof(
      fc.constantFrom('\0', '\xff', ' '),
      fc.string({ unit: 'binary-ascii', minLength: 8 }).filter((noise) => /[^\t]/.test(noise)),
    );
    const anyOffset = fc.oneof(
      fc.nat(head.offset),
      fc.nat(head.offset / SECTOR_BYTES).map((sector) => sector * SECTOR_BYTES),
    );

    fc.assert(
      fc.property(anyDamage, anyOffset, fc.nat(3 * BLOCK_BYTES), (pattern, offset, length) => {
        const damaged = overwrite(text, ''.padEnd(length, pattern), offset);
        expect([3, REJECTED]).toContain(writeCountIn(damaged));
      }),
      { numRuns: 1000 },
    );
  });

  test('is rejected if the disk lost all or part of a record in the middle', () => {
    for (const lost of tornWrites(text, '\t'.repeat(2 * SECTOR_BYTES), middle).slice(1)) {
      expect(decodeState(lost)).toEqual({
        kind: 'unreadable',
        reason: `its log is damaged at byte ${middle}`,
      });
    }
    expect(writeCountIn(overwrite(text, '\t'.repeat(BLOCK_BYTES), middle))).toBe(REJECTED);
  });

  test('is rejected if a record is in the wrong place, or comes from another file', () => {
    expect(writeCountIn(overwrite(text, text.slice(first, middle), last))).toBe(REJECTED);
    const other = fileOf(stateOf(9), stateOf(1), stateOf(2), stateOf(3));
    expect(writeCountIn(overwrite(text, other.text.slice(last), last))).toBe(REJECTED);
  });

  test('is rejected if it is truncated, even between two records', () => {
    for (let length = 0; length < text.length; length += SECTOR_BYTES) {
      expect(writeCountIn(text.slice(0, length)), `${length}`).toBe(REJECTED);
    }
  });
});

describe('a file from a later version', () => {
  const { text, head } = fileOf(stateOf(0));

  function withRecord(record: unknown): string {
    const body = JSON.stringify(record);
    const sha256 = checksumOf(head.sha256, body);
    const line = `\n{"bytes":${body.length},"sha256":"${sha256}","record":${body}}\n`;
    return overwrite(text, line, head.offset);
  }

  test('may have new fields next to the snapshot', () => {
    const extended = text.replace(`}\n${' '.repeat(8)}`, ',"new":1}\n');
    expect(extended).toContain('"new"');
    expect(writeCountIn(extended)).toBe(0);
  });

  test('may have new fields in the state, which its records change', () => {
    const later = (writeCount: number) => ({ ...stateOf(writeCount), new: { list: [writeCount] } });
    expect(writeCountIn(fileOf(later(0), later(1)).text)).toBe(1);
  });

  test('may have new fields in a record and in its patch', () => {
    const patch = { fields: { writeCount: { value: 1, new: 1 } }, new: 1 };
    expect(writeCountIn(withRecord({ patch, new: 1 }))).toBe(1);
  });

  test('is rejected if we cannot apply one of its patches', () => {
    expect(writeCountIn(withRecord({ patch: { new: 1 } }))).toBe(REJECTED);
  });
});

describe('a patch', () => {
  test('reproduces the new value exactly, including the order of its fields', () => {
    const throughJson = <T>(value: T): T => JSON.parse(JSON.stringify(value));
    const anyPair = fc.array(fc.jsonValue(), { minLength: 1 }).chain((shared) => {
      const anyValue = fc.record(
        { item: fc.constantFrom(undefined, ...shared), list: fc.shuffledSubarray(shared) },
        { requiredKeys: [] },
      );
      return fc.tuple(anyValue, anyValue);
    });

    fc.assert(
      fc.property(anyPair, ([old, next]) => {
        const patched = applyPatch(throughJson(old), throughJson(createPatch(old, next)));
        expect(JSON.stringify(patched)).toBe(JSON.stringify(next));
      }),
      { numRuns: 1000 },
    );
  });

  test('holds only the locks that changed, however many are held', () => {
    const { id } = durableState();
    const held = (token: number) => ({
      id,
      token,
      lock: `l${token}`,
      slot: 1,
      slots: 1,
      request: 1,
    });

    const assignments = Array.from({ length: 1000 }, (_, token) => held(token));
    const old = clusterStateOfVoters([1], { assignments });
    const next = {
      ...old,
      assignments: assignments.toSpliced(900, 0, held(5000)).toSpliced(100, 24),
    };
    expect(createPatch(old, next)).toEqual({
      fields: {
        assignments: { items: [[0, 100], [124, 900], { value: held(5000) }, [900, 1000]] },
      },
    });
  });
});
