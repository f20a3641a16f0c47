// Decides what this voter promises to lease holders and proposers, and whether it may vote.

export { Acceptor } from './acceptor.ts';
export { VoteChecker } from './vote-checker.ts';
