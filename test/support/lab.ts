// Real agents for one test. They are stopped at the end of the test.

import { onTestFinished } from 'vitest';
import { Fleet } from './agents.ts';

export function newLab(): Fleet {
  const fleet = new Fleet();
  onTestFinished(() => fleet.close());
  return fleet;
}
