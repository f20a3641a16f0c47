// Gives one test a fleet of real agents on loopback addresses (see fleet.ts).

import { onTestFinished } from 'vitest';
import { Fleet, type FleetOptions } from './fleet.ts';

/** Returns an empty fleet, whose processes and files are removed when the test ends. */
export function newLab(options: FleetOptions = {}): Fleet {
  const fleet = new Fleet(options);
  onTestFinished(() => fleet.close());
  return fleet;
}
