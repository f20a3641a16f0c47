// What this voter promises to lease holders and to proposers (R2, R5), and whether it may vote
// (R6).

export { Acceptor } from './acceptor.ts';
export { VoteChecker } from './vote-checker.ts';
