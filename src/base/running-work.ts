// Describes the running work that we wait for before stopping, and how long it may take.

import { shortListOf } from './pure/text.ts';
import { detailedDuration } from './time.ts';

export interface RunningWork {
  readonly name: string;
  /** The longest that the work may still take. */
  readonly endsWithinMs: number;
}

export function longestWaitMs(work: readonly RunningWork[]): number {
  return Math.max(0, ...work.map(({ endsWithinMs }) => endsWithinMs));
}

export function describeWait(work: readonly RunningWork[]): string {
  const names = shortListOf([...new Set(work.map(({ name }) => name))]);
  return `waiting up to ${detailedDuration(longestWaitMs(work))} for ${names} to finish`;
}
