// Exports of vote/.

export { Vote } from './vote.ts';
export { VoteCheck } from './vote-check.ts';
