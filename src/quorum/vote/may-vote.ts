// Decides whether this process may vote on behalf of its id (R6). vote-checker.ts gathers the
// facts.
//
// A voter's promises to lease holders live only in memory. Suppose voter A hangs, and a second
// process starts with A's id. If both voted, A would count on both sides of a partition, and each
// side could have a majority. The same goes for a process on an old copy of A's disk, which has
// forgotten what A promised to Paxos proposers.
//
// A process with a session may vote, because the cluster state allows one open session per id.
// After a power failure, though, nobody has a session until a majority votes again. So a process
// without a session asks the other voters whether they hear another process with its id, and how
// many disk writes they remember from that id. `voteVerdict` turns their answers into a verdict.

import { majorityOf } from '../cluster-state-types.ts';
import type { VoteCheckReply } from '../message.ts';

export interface VoteFacts {
  readonly otherVoterCount: number;
  /**
   * Each other voter's latest answer about our id, if it is from within T_fail, the time after
   * which a silent host counts as failed. `free` and `new` both mean that the voter hears no other
   * process with our id. With `free`, it has also been hearing us for a whole T_fail.
   */
  readonly answers: readonly VoteCheckReply['use'][];
  /** Some member, voter or not, has heard another process with our id within T_fail. */
  readonly isIdInUse: boolean;
  /** The number of writes that our state on disk has counted. */
  readonly writesOnDisk: number;
  /** The most writes that any voter remembers from an earlier process with our id. */
  readonly writesRemembered: number;
}

export type VoteVerdict =
  | 'may-vote'
  /** Stop voting, and restart every wait once the other process is gone. */
  | 'id-in-use'
  /** We can vote again only after the others have given us a session. */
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

  // Any two majorities of the other voters overlap, so two processes can't both pass this check.
  const freeOrNewCount = answers.filter((use) => use === 'free' || use === 'new').length;
  if (freeOrNewCount >= majorityOf(otherVoterCount)) return 'may-vote';

  // With one of three voters dead, we could never get a majority of the others, and the cluster
  // would stay down. So we also accept a majority that includes ourselves. Two processes could each
  // find such a majority, which is why its voters must have heard us, and nobody else with our id,
  // for a whole T_fail.
  const freeCount = answers.filter((use) => use === 'free').length;
  return freeCount + 1 >= majorityOf(otherVoterCount + 1) ? 'may-vote' : 'too-few-answers';
}
