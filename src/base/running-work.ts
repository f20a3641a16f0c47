// Before a planned stop, we wait for work that is still running, such as a job that holds a lock.
// This file tells the user which work we are waiting for, and how long the wait may take.

import { shortListOf } from './pure/text.ts';
import { detailedDuration } from './time.ts';

export interface RunningWork {
  readonly name: string;
  /** The maximum time that the work may still take. */
  readonly endsWithinMs: number;
}

export function longestWaitMs(work: readonly RunningWork[]): number {
  return Math.max(0, ...work.map(({ endsWithinMs }) => endsWithinMs));
}

export function describeWait(work: readonly RunningWork[]): string {
  const names = shortListOf([...new Set(work.map(({ name }) => name))]);
  return `waiting up to ${detailedDuration(longestWaitMs(work))} for ${names} to finish`;
}
