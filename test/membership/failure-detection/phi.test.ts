// Phi, for given silences on given networks.

import { expect, test } from 'vitest';
import { Phi } from '../../../src/membership/failure-detection/phi.ts';

/** Enough for the moving averages to forget their first guesses. */
const SAMPLES = 1000;

test.each([
  // On a regular network, phi grows by one every 0.6 s.
  { usualAgesMs: [500], ageMs: 500, phi: 0 },
  { usualAgesMs: [500], ageMs: 2200, phi: 3 },
  { usualAgesMs: [500], ageMs: 5100, phi: 8 },
  // In a large fleet, counters are old and vary widely, so the same silence means nothing.
  { usualAgesMs: [10_000, 30_000], ageMs: 5100, phi: 0 },
  { usualAgesMs: [10_000, 30_000], ageMs: 90_000, phi: 3 },
])('where counters are $usualAgesMs ms old, one of $ageMs ms has phi $phi', (row) => {
  const phi = new Phi();
  for (let i = 0; i < SAMPLES; i++) for (const ms of row.usualAgesMs) phi.sampleAge(ms);
  expect(phi.ofAge(row.ageMs)).toBeCloseTo(row.phi, 1);
});

test.each([
  { usualMisses: 0, misses: 0, phi: 0 },
  { usualMisses: 0, misses: 1, phi: 1.3 },
  { usualMisses: 0, misses: 7, phi: 9.1 },
  // If every other probe is lost, it takes four times as many misses to suspect a member.
  { usualMisses: 1, misses: 7, phi: 2.2 },
  { usualMisses: 1, misses: 26, phi: 8 },
  // However bad the network is, misses still add up.
  { usualMisses: 20, misses: 52, phi: 8.1 },
])('where an answer follows $usualMisses misses, $misses misses have phi $phi', (row) => {
  const phi = new Phi();
  for (let i = 0; i < SAMPLES; i++) phi.sampleLoss(row.usualMisses);
  expect(phi.ofMisses(row.misses)).toBeCloseTo(row.phi, 1);
});
