// The registry of stories. In each, a few things happen at once in an otherwise stable cluster, and
// every ordering of them must end well.

import * as lockStories from './lock-stories.ts';
import * as memberStories from './member-stories.ts';
import type { Story } from './story.ts';

export const STORIES: readonly Story[] = [
  ...Object.values(memberStories),
  ...Object.values(lockStories),
];

/**
 * Pairs of a story and a *mutant*, which is the protocol with one rule removed (../mutants.ts).
 * Exploring the story with that mutant must find a violation. This shows that the search can find
 * real bugs.
 */
export const STORY_MUTANTS: readonly { readonly story: string; readonly mutant: string }[] = [
  { story: 'resignation', mutant: 'forgetful-promise' },
  { story: 'leave-and-crash', mutant: 'no-epoch-tags' },
  { story: 'condemned-and-back', mutant: 'session-reused' },
  { story: 'released-and-moved', mutant: 'early-release' },
];
