// Short stories: a few things happen at the same time in a stable cluster. Every schedule of them must end well.

import * as lockStories from './lock-stories.ts';
import * as memberStories from './member-stories.ts';
import type { Story } from './story.ts';

export const STORIES: readonly Story[] = [
  ...Object.values(memberStories),
  ...Object.values(lockStories),
];

/** For each story, a rule that it tests: without this rule, some of its schedules find a violation. */
export const PLANTED: readonly { readonly story: string; readonly mutant: string }[] = [
  { story: 'resignation', mutant: 'forgetful-promise' },
  { story: 'leave-and-crash', mutant: 'no-epoch-tags' },
  { story: 'condemned-and-back', mutant: 'session-reused' },
  { story: 'released-and-moved', mutant: 'early-release' },
];
