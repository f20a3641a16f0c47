// A fleet of real agents that lasts for one test.

import { onTestFinished } from 'vitest';
import { Fleet, type FleetOptions } from './fleet.ts';

export function newLab(options: FleetOptions = {}): Fleet {
  const fleet = new Fleet(options);
  onTestFinished(() => fleet.close());
  return fleet;
}
