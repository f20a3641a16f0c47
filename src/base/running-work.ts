// Describes the work that stopping or draining a host has to wait for, and the longest wait.

import { shortListOf } from './pure/text.ts';
import { exactDuration } from './time.ts';

export interface RunningWork {
  readonly name: string;
  /** What is left of the work's grace period. */
  readonly endsWithinMs: number;
}

export function longestWaitMs(work: readonly RunningWork[]): number {
  return Math.max(0, ...work.map(({ endsWithinMs }) => endsWithinMs));
}

export function describeWait(work: readonly RunningWork[]): string {
  const names = shortListOf([...new Set(work.map(({ name }) => name))]);
  return `waiting up to ${exactDuration(longestWaitMs(work))} for ${names} to finish`;
}
