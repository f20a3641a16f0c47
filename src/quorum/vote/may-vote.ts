// Decides whether this process may vote on behalf of its id (R6 in RULES.md). vote-checker.ts
// gathers the facts.
//
// Suppose voter A hangs, and a second process starts with A's id. If both voted, A would count on
// both sides of a partition, and each side could have a majority. A process on an old copy of A's
// disk mustn't vote either, because it has forgotten A's Paxos promises.
//
// A process with a *session* (the right to run work) may vote, because the voters allow only one
// open session per id. After a power failure, though, nobody gets a session until a majority votes
// again. So a process without a session asks the other voters two questions. Do they hear another
// process with its id? How many disk writes do they remember from that id?

import { majorityOf } from '../cluster-state-types.ts';
import type { VoteCheckReply } from '../message.ts';

export interface VoteFacts {
  readonly otherVoterCount: number;
  /**
   * Each other voter's latest answer, unless it is older than T_fail (the timeout for silent
   * hosts). `new` means that the voter hears no other process with our id. `free` means the same,
   * and that the voter has also been hearing us for a whole T_fail.
   */
  readonly answers: readonly VoteCheckReply['use'][];
  /** Whether any member, voter or not, has recently reported another process with our id. */
  readonly isIdInUse: boolean;
  /** The write count that is stored on our disk. */
  readonly writesOnDisk: number;
  /** The highest write count that any voter remembers from another process with our id. */
  readonly writesRemembered: number;
}

export type VoteVerdict =
  | 'may-vote'
  /** Another process uses our id, so we must stop voting. */
  | 'id-in-use'
  /** Our disk is out of date. We may only vote once the others have given us a session. */
  | 'disk-is-old'
  | 'too-few-answers';

export function voteVerdict({
  otherVoterCount,
  answers,
  isIdInUse,
  writesOnDisk,
  writesRemembered,
}: VoteFacts): VoteVerdict {
  if (isIdInUse) return 'id-in-use';
  if (writesRemembered > writesOnDisk) return 'disk-is-old';

  // Any two majorities of the other voters share a voter, and that voter only answers `free` or
  // `new` to one process at a time. So two processes can't both pass this check.
  const freeOrNewCount = answers.filter((use) => use === 'free' || use === 'new').length;
  if (freeOrNewCount >= majorityOf(otherVoterCount)) return 'may-vote';

  // With one of three voters dead, only one other voter can answer, so the check above could never
  // pass, and the cluster would stay down. So we also accept a majority that includes ourselves.
  // Two processes with our id could each find such a majority. As a precaution, the other voters in
  // it must have heard only us for a whole T_fail.
  const freeCount = answers.filter((use) => use === 'free').length;
  return freeCount + 1 >= majorityOf(otherVoterCount + 1) ? 'may-vote' : 'too-few-answers';
}
