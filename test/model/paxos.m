-- Paxos over a chain of versions, while the voters change (R5 and R7 in RULES.md, with R2).
--
-- The model follows consensus/paxos.ts, consensus/paxos-proposer.ts, vote/acceptor.ts,
-- cluster-state/replica.ts, disk-writes.ts and `durableState` in lifecycle/lifecycle.ts. A host
-- learns of a version, writes it and adopts it in three separate steps. It may skip versions, or
-- restart between any two steps. No rule ever has to fire, which stands for a lost packet. A
-- proposal stays in the network, so it can arrive at any later time.
--
-- The model also has a lease, but no clock. If host A is declared failed while it still works, then
-- some heartbeat of A got a majority's acks in one epoch, and the end of A's session was decided
-- less than T_fail after A had sent it (R1). We follow just that heartbeat, and stop short of
-- T_fail after it. So a wait that begins after the heartbeat never ends, because none is shorter
-- than T_fail. We assume the worst of a wait that began earlier, and take it to be over.
--
-- Left out: The model assumes these things.
-- - Each host has one process at a time, and a write replaces its whole state at once and for good.
--   There are no diverged copies, no first start and no `recover` (R6, R11).
-- - No two attempts share a ballot, because a ballot names its process and counts its attempts.
-- - Round 0 is used once per version. In the code, only the leader uses it, and remembers that in
--   `#lastRoundZeroVersion`. Its next process isn't the leader of that version, because
--   `OwnLocks.#matchAssignments` only takes up the locks of the process's own session.
-- - The profile and the failover delay never change, and R1 covers the errors of the clocks.
-- It allows more than the code does, which loses no history.
-- - Proposers have no host, never give up, and may propose anything in any round. So there are no
--   polls, turns, nacks or disputes, and nothing is checked about progress.
-- - A restart starts no more waits than an adoption would, whereas the code starts them all anew.
-- - A voter needs neither a session nor a vote check, and A's session is open from the start.
-- It makes the search smaller in these ways.
-- - Only one version, which may be any, is *contested* by several ballots. Each of the others only
--   has the ballot that wins it, which we call round 0. Its losing ballots would make hosts refuse
--   more in that version, and would leave no trace in any other.
-- - A value is the cluster state that it leads to, so all changes of locks or entries look alike,
--   as they do to Paxos. The chain stops once A has failed, and that version changes nothing else.
--   Whoever knows of it no longer supports A, so later voters would make no difference.
-- - A write is one step, and its answer arrives at once. A write that takes time only delays the
--   answer and the adoption. If a promise is lost, the voter might as well not have made it.
-- - Only one answer in the cluster waits for a disk at a time. Any other answer could have been
--   written at once, unless a crash loses it, and then its request might as well have been lost.
-- - Voters ignore a request that they have answered, a `prepare` whose phase is over, and an
--   `accept` for the value that has won. Answering those can't help another value to win.
-- The chain is short. It takes four versions to show why R15 is needed, so voters.m checks that.

const
  HOSTS: 3;
  VERSIONS: 2;      -- How many versions may follow version 0.
  ROUNDS: 0;        -- How many ballots may follow round 0, in the contested version.
  WITH_LEASE: true; -- Whether host A has a lease, and the voters may end its session.

  -- Each of these removes one rule, like the mutant of that name in test/simulator/mutants.ts.
  FIRST_ROUND_FOR_ALL: false;
  BALLOT_REUSE: false;
  FORGETFUL_PROMISE: false;
  ACCEPTS_BELOW_PROMISE: false;
  AMNESIA: false;
  PROMISES_BEFORE_DISK: false;
  VOTERS_AHEAD_OF_DISK: false;
  ANNOUNCES_BEFORE_DISK: false;
  VOTER_JUMP: false;
  NO_RECONFIG_DELAY: false;
  ACKS_ENDING_SESSION: false;

  NONE: -1;

type
  Host: scalarset(HOSTS);
  Hosts: array [Host] of boolean;
  Version: 0..VERSIONS;
  Ballot: 0..ROUNDS;
  MaybeBallot: NONE..ROUNDS;
  -- `hasFailed` says that the voters have ended A's session as silent.
  ClusterState: record epoch: Version; voters: Hosts; hasFailed: boolean; end;
  -- `Replica.newest`, and `acceptorState` for the version after it. A ballot stands for its value.
  Stored: record newest: Version; promised: MaybeBallot; accepted: MaybeBallot; end;

var
  decided: Version;   -- The newest version that a majority has accepted.
  announced: Version; -- The newest version that any host has adopted.
  contested: Version; -- The one version that has more ballots than round 0.
  chain: array [Version] of ClusterState;
  attempt: array [Version] of array [Ballot] of record
    isAccepting: boolean;  -- It is in phase 2, and so has a proposal.
    answers: Hosts;        -- The voters that have answered in this phase.
    highest: MaybeBallot;  -- The highest accepted ballot that a promise has reported.
    proposal: ClusterState;
  end;
  host: array [Host] of record
    adopted: Version;       -- `Replica.clusterState`. It is at most `memory.newest`.
    memory: Stored;
    disk: Stored;
    answer: Stored;         -- If an answer waits for the disk, this is `memory` as it was then.
    refusesEnd: boolean;    -- It has acknowledged A's heartbeat, or waits like a new voter.
    refusesVoters: boolean; -- It waits for T_reconfig.
  end;
  leaseEpoch: NONE..VERSIONS; -- NONE until the first voter has acknowledged A's heartbeat.
  acks: Hosts;                -- The voters that have acknowledged it in that epoch.

function size(some: Hosts): 0..HOSTS;
var count: 0..HOSTS;
begin
  count := 0;
  for h: Host do if some[h] then count := count + 1; end; end;
  return count;
end;

-- `Attempt` and `AckTracker` both ignore a host that isn't a voter of the version in question.
function isMajority(some: Hosts; v: Version): boolean;
var votes: Hosts;
begin
  for h: Host do votes[h] := some[h] & chain[v].voters[h]; end;
  return 2 * size(votes) > size(chain[v].voters);
end;

-- The cluster starts with any number of voters. `clear` sets each number to its lowest value.
ruleset count: 1..HOSTS; v: 1..VERSIONS do startstate begin
  clear decided; clear announced; clear chain; clear attempt; clear host; clear leaseEpoch;
  clear acks;
  contested := ROUNDS > 0 ? v : 0;
  for h: Host do chain[0].voters[h] := size(chain[0].voters) < count; end;
end; end;

-- Proposers ---------------------------------------------------------------------------------------

-- `#claimRoundZero` and `Attempt.receivePromise`: whether this ballot may start phase 2.
function mayPropose(v: Version; b: Ballot): boolean;
begin
  if v - 1 > announced | chain[v - 1].hasFailed | b > 0 & v != contested then return false; end;
  if attempt[v][b].isAccepting then return BALLOT_REUSE & b > 0; end;
  return b = 0 | isMajority(attempt[v][b].answers, v - 1) | FIRST_ROUND_FOR_ALL;
end;

-- Starts phase 2 with the value of `#highestAcceptedValue`, or else with the proposer's own.
procedure propose(v: Version; b: Ballot; own: ClusterState);
var next: ClusterState;
begin alias p: attempt[v][b] do
  if p.highest = NONE then next := own; else next := attempt[v][p.highest].proposal; end;
  assert !p.isAccepting | p.proposal = next "I9: a ballot has one value";
  clear p;
  p.isAccepting := true;
  p.proposal := next;
end; end;

ruleset v: 1..VERSIONS; b: Ballot do alias base: chain[v - 1] do
  ruleset endsSession: boolean do
    rule "a proposer keeps the voters" mayPropose(v, b) ==> var next: ClusterState;
    begin
      next := base;
      next.hasFailed := endsSession & WITH_LEASE;
      propose(v, b, next);
    end;
  end;

  -- `applyVoterChange`. Hosts x and y each get or lose their vote, and are usually the same host.
  ruleset x: Host; y: Host do
    rule "a proposer changes the voters" mayPropose(v, b) ==> var next: ClusterState;
    begin
      next := base;
      next.epoch := base.epoch + 1;
      for h: Host do next.voters[h] := base.voters[h] != (h = x | h = y); end;
      if size(next.voters) > 0
        & (x = y | size(base.voters) = 1 & size(next.voters) = 3 | VOTER_JUMP)
      then propose(v, b, next); end;
    end;
  end;
end; end;

-- Hands a host's answer to the proposer (`Attempt.receivePromise` and `Attempt.receiveAccepted`).
-- The answer is an acceptance if the host has accepted the very ballot that it has promised.
procedure sendAnswer(h: Host);
begin alias answer: host[h].answer; disk: host[h].disk do
  alias v: answer.newest + 1; p: attempt[answer.newest + 1][answer.promised] do
    assert disk.newest >= v
      | disk.newest = v - 1 & disk.promised >= answer.promised & disk.accepted >= answer.accepted
      "I9: an answer is on disk before it is sent";

    if answer.accepted = answer.promised then
      p.answers[h] := true;
      if isMajority(p.answers, v - 1) then
        assert v > decided | p.proposal = chain[v] "I2: each version has one value";
        assert v <= decided + 1 "I3: versions grow by one";
        if v > decided then decided := v; end;
        chain[v] := p.proposal;
        clear p.answers; -- They no longer matter, and this saves states.
      end;
    elsif !p.isAccepting & chain[v - 1].voters[h] then
      p.answers[h] := true;
      if answer.accepted > p.highest & !FORGETFUL_PROMISE then p.highest := answer.accepted; end;
    end;
  end;
  clear answer;
end; end;

-- Hosts -------------------------------------------------------------------------------------------

function isAnswerWaiting(): boolean;
begin
  return exists h: Host do host[h].answer.promised != NONE end;
end;

-- `Replica.#adoptNow` and `VoteChecker.onAdopted`. We only record waits that begin after A's
-- heartbeat. A host that skips into another epoch waits like a new voter (R15).
procedure adopt(h: Host; v: Version);
begin alias me: host[h]; before: chain[host[h].adopted] do
  if leaseEpoch != NONE & chain[v].epoch != before.epoch then
    me.refusesVoters := !NO_RECONFIG_DELAY;
    if chain[v].voters[h] & !before.voters[h] | v > me.adopted + 1 then me.refusesEnd := true; end;
  end;
  me.adopted := v;
  if v > announced then announced := v; end;
end; end;

ruleset h: Host do alias me: host[h]; memory: host[h].memory; state: chain[host[h].adopted] do
  ruleset b: Ballot do
    -- `Acceptor.prepare` goes by the newest version, although `mayPromise` goes by the adopted one.
    rule "a voter promises"
      state.voters[h] & b > 0 & memory.newest + 1 = contested & b > memory.promised
      & !attempt[contested][b].isAccepting & !isAnswerWaiting()
    ==> begin
      memory.promised := b;
      me.answer := memory;
      if PROMISES_BEFORE_DISK then sendAnswer(h); end;
    end;

    -- `Acceptor.accept`. A lone voter may safely skip T_reconfig (`reconfigDelayLeftMs`).
    rule "a voter accepts"
      state.voters[h] & memory.newest = me.adopted & me.adopted < VERSIONS
      & (b >= memory.promised | ACCEPTS_BELOW_PROMISE) & b != memory.accepted
      & attempt[me.adopted + 1][b].isAccepting & !isAnswerWaiting()
    ==> begin alias next: attempt[me.adopted + 1][b].proposal do
      if me.adopted < decided & next = chain[me.adopted + 1] then return; end; -- It has won.
      if next.hasFailed & me.refusesEnd then return; end;
      if next.epoch != state.epoch & me.refusesVoters & size(state.voters) > 1 then return; end;
      memory.promised := b;
      memory.accepted := b;
      me.answer := memory;
      if PROMISES_BEFORE_DISK then sendAnswer(h); end;
    end; end;
  end;

  -- `DiskWrites`, `durableState` and `#answerOncePersisted`.
  rule "a host writes to its disk" begin
    assert memory.newest > me.disk.newest
      | memory.promised >= me.disk.promised & memory.accepted >= me.disk.accepted
      "I9: an acceptor never goes back on an answer";
    me.disk := memory;
    if AMNESIA then me.disk.promised := NONE; me.disk.accepted := NONE; end;
    if me.answer.promised != NONE then sendAnswer(h); end;
  end;

  ruleset v: 1..VERSIONS do
    -- `receiveDeltas`, `receiveSnapshot` and `applyOwnDecision`. Peers only pass on what they have
    -- adopted, so the first to learn of a version is its proposer. `acceptorState` is now blank.
    rule "a host learns of a version"
      memory.newest < v & v <= decided & (v <= announced | me.adopted = v - 1 & state.voters[h])
    ==> begin
      clear memory;
      memory.newest := v;
      if ANNOUNCES_BEFORE_DISK & v > announced then announced := v; end;
    end;

    -- `#persistThenAdopt`, or else `mayWriteLater` in `#applyDecided`.
    rule "a host adopts a version"
      me.adopted < v & v <= me.disk.newest
      | v = me.adopted + 1 & v = memory.newest
        & (chain[v].epoch = state.epoch | VOTERS_AHEAD_OF_DISK)
    ==> begin adopt(h, v); end;
  end;

  -- The new process starts from the disk, which may be behind or ahead of what we had adopted.
  rule "a host restarts" begin
    memory := me.disk;
    clear me.answer;
    adopt(h, me.disk.newest);
  end;

  -- `Acceptor.acknowledge` names the adopted epoch, but finds the session in the newest version.
  rule "a voter acknowledges A's heartbeat"
    WITH_LEASE & state.voters[h] & (leaseEpoch = NONE | leaseEpoch = state.epoch)
    & !chain[memory.newest].hasFailed
    & (memory.accepted = NONE | !attempt[memory.newest + 1][memory.accepted].proposal.hasFailed
      | ACKS_ENDING_SESSION)
  ==> begin
    leaseEpoch := state.epoch;
    acks[h] := true;
    me.refusesEnd := true;
  end;
end; end;

-- What else must hold -----------------------------------------------------------------------------

invariant "I1: A has stopped before it is declared failed"
  chain[decided].hasFailed ->
    forall v: Version do chain[v].epoch = leaseEpoch -> !isMajority(acks, v) end;

invariant "I9: the epoch that a host acknowledges in is on its disk"
  forall h: Host do chain[host[h].adopted].epoch <= chain[host[h].disk.newest].epoch end;

-- Two majorities can only be disjoint if the two sets of voters have enough hosts between them.
function mayBeDisjoint(a: Hosts; b: Hosts): boolean;
var either: Hosts;
begin
  for h: Host do either[h] := a[h] | b[h]; end;
  return size(a) / 2 + 1 + size(b) / 2 + 1 <= size(either);
end;

invariant "I3: majorities of consecutive epochs overlap, unless a lone voter adds two"
  decided > 0 & mayBeDisjoint(chain[decided - 1].voters, chain[decided].voters)
  -> size(chain[decided - 1].voters) = 1 & size(chain[decided].voters) = 3;

-- The checker fails if it reaches no state like one of these.
cover "a removed voter comes back"
  decided > 1 & exists h: Host do
    chain[0].voters[h] & !chain[1].voters[h] & chain[decided].voters[h]
  end;
cover "a proposer has to repeat a change of the voters"
  exists b: Ballot do attempt[contested][b].highest != NONE
    & attempt[contested][attempt[contested][b].highest].proposal.epoch > chain[decided].epoch
  end;
cover "a voter accepts the version after one that it has adopted, but not yet written"
  exists h: Host do
    host[h].answer.newest > host[h].disk.newest & host[h].answer.accepted != NONE
  end;
cover "a voter has dropped its acceptor's state while an answer still waits for the disk"
  exists h: Host do host[h].answer.promised != NONE & host[h].answer.newest < host[h].adopted end;
cover "a lone voter has added two, and gives A a lease before it adopts that"
  decided > announced & size(chain[decided].voters) = size(chain[announced].voters) + 2
  & leaseEpoch = chain[announced].epoch & isMajority(acks, announced);
cover "A is declared failed while a former voter acknowledges it"
  chain[decided].hasFailed & exists h: Host do acks[h] & !chain[decided].voters[h] end;
