// A fleet of real agents that lasts for one test.

import { onTestFinished } from 'vitest';
import { Fleet } from './agents.ts';

export function newLab(): Fleet {
  const fleet = new Fleet();
  onTestFinished(() => fleet.close());
  return fleet;
}
