// May a process without a session cast its voter's vote (R6)?

import { expect, test } from 'vitest';
import {
  type VoteFacts,
  type VoteVerdict,
  voteVerdict,
} from '../../../src/quorum/vote/may-vote.ts';

const ONE_OF_THREE: VoteFacts = {
  otherVoterCount: 2,
  answers: [],
  isIdInUse: false,
  writesOnDisk: 10,
  writesRemembered: 10,
};

test.each<[string, Partial<VoteFacts>, VoteVerdict]>([
  ['the only voter needs no answers', { otherVoterCount: 0 }, 'may-vote'],
  ['nobody has answered yet', {}, 'too-few-answers'],
  ['both others hear only this process', { answers: ['new', 'new'] }, 'may-vote'],
  [
    'one other is dead, and the second has only just heard it',
    { answers: ['new'] },
    'too-few-answers',
  ],
  ['one other is dead, and the second has heard it for T_fail', { answers: ['free'] }, 'may-vote'],
  [
    'a voter that has just started knows nothing',
    { answers: ['unclear', 'new'] },
    'too-few-answers',
  ],
  ['of two voters, the other one is enough', { otherVoterCount: 1, answers: ['new'] }, 'may-vote'],
  [
    'three of four others hear only this process',
    { otherVoterCount: 4, answers: ['new', 'new', 'free'] },
    'may-vote',
  ],
  [
    'two of four could be telling a twin the same',
    { otherVoterCount: 4, answers: ['new', 'free'] },
    'too-few-answers',
  ],
  [
    'two of four have heard it for T_fail',
    { otherVoterCount: 4, answers: ['free', 'free'] },
    'may-vote',
  ],
  [
    'one report of a twin outweighs a majority',
    { answers: ['free', 'free'], isIdInUse: true },
    'id-in-use',
  ],
  [
    'the others remember a write that this disk lacks',
    { answers: ['free', 'free'], writesRemembered: 11 },
    'disk-is-old',
  ],
  [
    'the others missed the last write before a crash',
    { answers: ['free', 'free'], writesRemembered: 9 },
    'may-vote',
  ],
  ['a twin matters more than an old disk', { isIdInUse: true, writesRemembered: 11 }, 'id-in-use'],
])('%s', (_story, facts, verdict) => {
  expect(voteVerdict({ ...ONE_OF_THREE, ...facts })).toBe(verdict);
});
