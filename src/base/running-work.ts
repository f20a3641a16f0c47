// Tells whoever stops or drains a host which work it is waiting for, and for how long at most.

import { shortListOf } from './pure/text.ts';
import { exactDuration } from './time.ts';

export interface RunningWork {
  readonly name: string;
  /** What is left of its grace. */
  readonly endsWithinMs: number;
}

export function longestWaitMs(work: readonly RunningWork[]): number {
  return Math.max(0, ...work.map(({ endsWithinMs }) => endsWithinMs));
}

export function describeWait(work: readonly RunningWork[]): string {
  const names = shortListOf([...new Set(work.map(({ name }) => name))]);
  return `waiting up to ${exactDuration(longestWaitMs(work))} for ${names} to finish`;
}
