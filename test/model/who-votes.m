-- Who may cast a voter's vote after a restart or a pause, or from a restored or copied disk (R6 in
-- RULES.md, with parts of R2, R3, R13 and R15). It follows src/quorum/vote,
-- members/cluster-members.ts and lifecycle/lifecycle.ts.
--
-- There are three voters: B, whose processes we follow, and its two *peers*. Host H has a lease
-- that rests on B. We assume the worst of the peers: one supports H whenever B does, and the other
-- would end H's session at any time. The checker fires the rules in every order, and none has to
-- fire, so a rule that doesn't stands for lost packets or a pause.
--
-- With one process and no restores, assumption 2 holds, and I1 and I2 need none of the conditions
-- below. With restores, they need WRITES_ARE_REPORTED. With two processes, restored or not, they
-- hold under the other four, and the limits that follow. The code ensures none of these (see
-- test/scenarios/undetected-copies.test.ts).
--
-- Left out:
-- - Paxos. A ballot is a single step, so a vote never changes hands in the middle of one, and
--   promises to proposers don't appear. A peer adopts a version as soon as it has accepted it.
-- - With two processes, late packets, and restarts or pauses of the peers. So an answer is used at
--   once or never. With one process, a single rule stands for all that these could make it believe.
-- - Snapshots for the peers. With two processes, that is a further condition: a peer that skips a
--   session of B may keep the wrong holder, and with three versions, that breaks I2.
-- - With two processes, anything that a peer only learns by gossip or from a session's opening.
--   That keeps the id with its holder for longer, and the asker gets `in-use` or `unclear`. Both
--   can happen here anyway, as a pause or as a check that isn't sent.
-- - With two processes, packets that another host relays (R3). All contact is direct.
-- - `discountPause`, which only lengthens waits. No voter ever has to accept, so that adds nothing.
-- - A lost disk. The host returns with a new id, so B never starts again, which the model allows.
--   The host's name gives the new id no vote. That takes a change of the voters (R7).
-- - Other numbers of voters, changes of the voters, copies of a peer, clock errors, the failover
--   delay, and the exit of a process that has a rival. B's own lease is no different from H's.

const
  FAIL: 2;        -- T_fail, in ticks. In the worst case, T_lease is just as long (R1).
  VERSIONS: 2;    -- How many versions may be decided.
  PROCESSES: 2;   -- How many processes may run with B's id at once.
  RESTORES: true; -- Whether a process may start from any earlier state of B's disk.

  -- B's write count reaches both peers after each write, before B's next process asks them.
  -- They don't forget the count, and a restored process hears it before it gets a session.
  WRITES_ARE_REPORTED: true;
  -- Both peers learn of a decision within the same tick, and before a process of B stops cleanly.
  PEERS_IN_TOUCH: true;
  -- At any time, a process of B either reaches both peers in both directions, or neither of them.
  BOTH_OR_NEITHER: true;
  -- A process that reaches the peers while it waits to vote also gets their answers.
  ANSWERS_ARRIVE: true;
  -- A process doesn't take up a session that has ended, or reach the peers while it keeps one.
  ENDS_ARE_NOTICED: true;

  -- Each of these removes one rule, like the mutant of that name in test/simulator/mutants.ts.
  NEVER_SEEN_IS_LONG_GONE: false;
  ACKS_WITHOUT_SESSION: false;
  VOTES_BESIDE_ANOTHER: false;
  NO_WAIT_AFTER_NEW_VOTE: false;
  IGNORES_RIVAL_SESSION: false;
  SKIPPED_SESSION_IGNORED: false;
  ORIGINAL_VOTES_AGAIN: false;
  OUTDATED_VOTES: false;

  GONE: 0; -- Stands for any process of B that has exited.
  -- Whether a process that may have lost its vote is sure to restart its waits in full.
  WAITS_IN_FULL: !NO_WAIT_AFTER_NEW_VOTE & !NEVER_SEEN_IS_LONG_GONE;

type
  Peer: 0..1;
  Process: 1..PROCESSES;
  AnyProcess: GONE..PROCESSES;
  Version: 0..VERSIONS;
  Age: 0..FAIL; -- In ticks. FAIL also stands for anything older.
  Session: record owner: AnyProcess; number: Version; isOpen: boolean; end;

var
  workLeft: 0..FAIL;                     -- Once this is 0, H's work is dead.
  latest: Version;
  sessionIn: array [Version] of Session; -- B's last session, as each decided version has it.
  acceptedIn: Version;                   -- The last version that B has helped to decide.
  b: array [Process] of record
    isUp: boolean;
    version: Version;
    hasAccepted: boolean;     -- Whether its disk has the decided value of the next version.
    isVoting: boolean;        -- `ownsIdentity`
    mayHaveLostVote: boolean;
    hasSession: boolean;      -- In its own opinion.
    waitLeft: Age;            -- How much longer it refuses to end H's session, for any reason.
    sinceAck: Age;            -- The time since a peer acknowledged its heartbeat.
  end;
  peer: array [Peer] of record
    version: Version;
    holder: AnyProcess;                 -- The process whose Paxos messages it accepts.
    hasRevoked: boolean;                -- `hasLostVote` of the process with the open session.
    silence: array [AnyProcess] of Age; -- The time since `knownAliveAt`.
    contact: array [Process] of Age;    -- The time since `directSince`, at both ends of the link.
  end;

startstate begin
  clear workLeft; clear latest; clear sessionIn; clear acceptedIn; clear b; clear peer;
  sessionIn[0].owner := 1; sessionIn[0].isOpen := true;
  b[1].isUp := true; b[1].isVoting := true; b[1].hasSession := true;
  for p: Process do b[p].sinceAck := FAIL; end;
  for a: Peer do
    peer[a].holder := 1;
    for p: AnyProcess do peer[a].silence[p] := FAIL; end;
  end;
end;

function older(age: Age): Age; begin return age < FAIL ? age + 1 : FAIL; end;

function isOpenFor(p: Process; v: Version): boolean; begin
  return sessionIn[v].owner = p & sessionIn[v].isOpen;
end;

-- Whether version v gives p a session that has ended since.
function isStaleFor(p: Process; v: Version): boolean; begin
  return isOpenFor(p, v) & sessionIn[v] != sessionIn[latest];
end;

-- Whether the peers remember more writes than p's disk has, because it lacks B's last acceptance.
function isDiskOld(p: Process): boolean; begin
  return WRITES_ARE_REPORTED & b[p].version + (b[p].hasAccepted ? 1 : 0) < acceptedIn;
end;

function arePeersCurrent(): boolean; begin
  return forall a: Peer do peer[a].version = latest end;
end;

-- Only a process that has neither voted nor lost its vote may backdate its waits. Unless it also
-- needs a `free` answer, we can forget the contacts of any other, which makes the search smaller.
function needsContact(p: Process): boolean; begin
  return b[p].isUp & (!b[p].isVoting & !b[p].mayHaveLostVote | !BOTH_OR_NEITHER | !WAITS_IN_FULL);
end;

rule "a tick passes" PEERS_IN_TOUCH -> arePeersCurrent() ==> begin
  if workLeft > 0 then workLeft := workLeft - 1; end;
  for p: Process do
    if b[p].waitLeft > 0 then b[p].waitLeft := b[p].waitLeft - 1; end;
    b[p].sinceAck := older(b[p].sinceAck);
  end;
  for a: Peer do alias it: peer[a] do
    for p: AnyProcess do it.silence[p] := older(it.silence[p]); end;
    for p: Process do it.contact[p] := needsContact(p) ? older(it.contact[p]) : 0; end;
  end; end;
end;

-- B's processes -----------------------------------------------------------------------------------

-- `restartWaitsAt` in acceptor.ts, which never shortens a wait.
procedure restartWaits(p: Process; backdatedBy: Age); begin
  if FAIL - backdatedBy > b[p].waitLeft & !NEVER_SEEN_IS_LONG_GONE then
    b[p].waitLeft := FAIL - backdatedBy;
  end;
end;

-- `#startVoting` in vote-checker.ts. `contact` is the age of the newest contact that has answered.
procedure startVoting(p: Process; contact: Age); begin
  if b[p].mayHaveLostVote & !NO_WAIT_AFTER_NEW_VOTE then restartWaits(p, 0);
  elsif !b[p].isVoting then
    cover "a process backdates its waits" contact > 0;
    restartWaits(p, contact);
  end;
  b[p].isVoting := true;
  b[p].mayHaveLostVote := false;
end;

procedure stopVoting(p: Process); begin
  b[p].isVoting := false;
  b[p].mayHaveLostVote := true;
  if WAITS_IN_FULL then b[p].waitLeft := 0; end; -- It will begin anew in any case.
end;

ruleset p: Process do alias me: b[p] do
  -- Adopted versions may not have reached the disk. But an acceptance has, and the same write
  -- contains the version before it (`durableState` in lifecycle.ts).
  ruleset v: Version; isRestored: boolean do
    rule "a process starts"
      !me.isUp & v <= latest & (isRestored ? RESTORES : v + 1 >= acceptedIn)
    ==> begin
      me.isUp := true;
      me.version := v;
      me.hasAccepted := !isRestored & v < acceptedIn;
      restartWaits(p, 0);
    end;
  end;

  -- After a clean stop, the peers give the id to the next process at once (`hasAnnouncedExit`).
  ruleset isClean: boolean do
    rule "a process exits" me.isUp & (isClean & PEERS_IN_TOUCH -> arePeersCurrent()) ==> begin
      clear me;
      me.sinceAck := FAIL;
      for v: Version do if sessionIn[v].owner = p then sessionIn[v].owner := GONE; end; end;
      for a: Peer do alias it: peer[a] do
        if it.holder = p then
          it.holder := GONE;
          it.silence[GONE] := isClean ? FAIL : it.silence[p];
        end;
        if sessionIn[it.version].owner = GONE then it.hasRevoked := false; end;
        it.silence[p] := FAIL;
        it.contact[p] := 0;
      end; end;
    end;
  end;

  -- `#endFence` in lifecycle.ts.
  rule "a process fences itself" me.hasSession ==> begin me.hasSession := false; end;

  -- `resumeAfterPause` in component-runner.ts.
  rule "a process resumes after a pause of T_fail" me.isUp ==> begin
    me.hasSession := false;
    stopVoting(p);
  end;

  -- `acknowledge` in acceptor.ts.
  rule "a process renews H's lease"
    me.isVoting & (me.hasSession & me.sinceAck < FAIL | ACKS_WITHOUT_SESSION)
  ==> begin
    me.waitLeft := FAIL;
    workLeft := FAIL;
  end;

  -- The process sends a heartbeat to one peer or to both, and perhaps a vote check. Without `asks`,
  -- the check may also have been answered with `unclear`, or with a write count that is too high.
  ruleset first: Peer; last: Peer; asks: boolean do
    rule "a process reaches the peers from first to last"
      me.isUp & first <= last & (BOTH_OR_NEITHER -> first < last) & (asks -> !me.hasSession)
      & (ENDS_ARE_NOTICED & me.hasSession -> !isStaleFor(p, me.version))
    ==>
    var isIdInUse: boolean; contact: Age;
    begin
      isIdInUse := false;
      contact := FAIL;
      for a := first to last do alias it: peer[a] do
        -- `#mayTakeOverId` in cluster-members.ts.
        if (it.silence[it.holder] = FAIL | VOTES_BESIDE_ANOTHER)
          & !(it.hasRevoked & isOpenFor(p, it.version) & !ORIGINAL_VOTES_AGAIN)
        then it.holder := p; it.silence[GONE] := FAIL;
        end;
        if it.silence[p] = FAIL then it.contact[p] := 0; end; -- `mergeDirectCounter` in member.ts
        it.silence[p] := 0;
        -- `acknowledge` in heartbeat-responder.ts ignores a displaced process that has a session.
        if it.holder = p | !isOpenFor(p, it.version) then me.sinceAck := 0; end;
        -- `revokeVotesOfDuplicates` and `useOfId` in cluster-members.ts.
        if asks & it.holder = p & exists q: Process do q != p & isOpenFor(q, it.version) end then
          it.hasRevoked := true;
        end;
        if it.holder != p then isIdInUse := true; end;
        if it.contact[p] < contact then contact := it.contact[p]; end;
      end; end;

      -- `voteVerdict` in may-vote.ts. It takes an answer from both peers, or `free` from one.
      if isIdInUse then
        if asks | ANSWERS_ARRIVE & !me.isVoting then stopVoting(p); end;
      elsif asks & !me.isVoting & (first < last | contact = FAIL | VOTES_BESIDE_ANOTHER)
        & !(isDiskOld(p) & !OUTDATED_VOTES)
      then startVoting(p, contact);
      end;
    end;
  end;

  -- A process that runs alone may be told anything, except that an old disk is current.
  ruleset sinceAck: Age; isLetIn: boolean do
    rule "late packets or a peer's restart mislead a process" PROCESSES = 1 & me.isUp ==> begin
      me.sinceAck := sinceAck;
      for a: Peer do peer[a].holder := p; peer[a].hasRevoked := false; peer[a].silence[p] := 0; end;
      if isLetIn & !isDiskOld(p) then startVoting(p, FAIL); end;
    end;
  end;

  -- `onAdopted` and `hasKeptVote` in vote-checker.ts. Any version but the next comes as a snapshot.
  -- A process that has no answers when it gets its session backdates its waits by a whole T_fail.
  ruleset v: Version do
    rule "a process adopts a version"
      me.isUp & me.version < v & v <= latest & (ENDS_ARE_NOTICED -> !isStaleFor(p, v))
    ==> begin
      if sessionIn[v].number > me.version then
        if v > me.version + 1 & !SKIPPED_SESSION_IGNORED then restartWaits(p, 0); end;
        if sessionIn[v].owner = p then
          startVoting(p, ANSWERS_ARRIVE & BOTH_OR_NEITHER ? peer[0].contact[p] : FAIL);
        elsif !IGNORES_RIVAL_SESSION then stopVoting(p);
        end;
      end;
      me.hasSession := isOpenFor(p, v) & (me.hasSession | sessionIn[v].number > me.version);
      me.hasAccepted := false;
      me.version := v;
    end;
  end;
end; end;

-- Decisions ---------------------------------------------------------------------------------------

-- Whether p and a peer could choose a value for the version after theirs. A process that remembers
-- its acceptance can only repeat the value that was decided.
function canDecide(p: Process; a: Peer): boolean; begin
  return b[p].isVoting & peer[a].holder = p & peer[a].silence[p] = 0
    & b[p].version = peer[a].version & !b[p].hasAccepted;
end;

-- `applySessions` in cluster-members.ts.
procedure adoptNext(a: Peer); begin alias it: peer[a] do
  it.version := it.version + 1;
  if sessionIn[it.version] != sessionIn[it.version - 1] then
    it.hasRevoked := false;
    if sessionIn[it.version].isOpen then
      it.holder := sessionIn[it.version].owner;
      -- Even if the owner has exited since, it was heard when it asked for this session.
      it.silence[GONE] := it.holder = GONE ? FAIL - 1 : FAIL;
    end;
  end;
end; end;

-- `endingSessions` in failed-hosts.ts: the process has exited, is silent, or has fenced itself.
function mayEnd(s: Session): boolean; begin
  return s.owner = GONE | b[s.owner].sinceAck = FAIL
    | b[s.owner].version >= s.number & !b[s.owner].hasSession;
end;

ruleset a: Peer do
  rule "a peer catches up" peer[a].version < latest ==> begin adoptNext(a); end;

  -- The majority consists of this peer and a process of B, or the other peer if `helper` is 0. The
  -- change may end B's session, open one for a process unless `opened` is 0, or do neither.
  ruleset helper: 0..PROCESSES; ends: boolean; opened: 0..PROCESSES do
    rule "a version is decided"
      latest < VERSIONS & peer[a].version = latest
      & (helper = 0 ? arePeersCurrent() : canDecide(helper, a))
      & (ends -> sessionIn[latest].isOpen & mayEnd(sessionIn[latest]))
      & (opened != 0 -> (ends | !sessionIn[latest].isOpen)
        & !b[opened].hasSession & peer[a].silence[opened] < FAIL)
    ==> begin
      latest := latest + 1;
      sessionIn[latest] := sessionIn[latest - 1];
      alias s: sessionIn[latest] do
        if ends then s.isOpen := false; end;
        if opened != 0 then s.owner := opened; s.number := latest; s.isOpen := true; end;
      end;
      adoptNext(a);
      if helper = 0 then adoptNext(1 - a);
      else
        -- Otherwise any start may be a restore that nobody can detect, so we needn't keep track.
        if WRITES_ARE_REPORTED | !RESTORES then acceptedIn := latest; end;
        b[helper].hasAccepted := true;
      end;
    end;
  end;
end;

-- What must hold ----------------------------------------------------------------------------------

invariant "I1: H has stopped before B would help to declare it failed"
  forall p: Process do forall a: Peer do
    canDecide(p, a) & b[p].waitLeft = 0 -> workLeft = 0
  end end;

invariant "I2: no version can be decided a second time"
  forall p: Process do forall a: Peer do canDecide(p, a) -> b[p].version = latest end end;

-- The checker fails if it reaches no state like one of these.
cover "B would help to declare H failed"
  exists p: Process do canDecide(p, 0) & b[p].waitLeft = 0 end;
cover "two processes think that they may vote"
  PROCESSES > 1 & forall p: Process do b[p].isVoting end;
cover "a copy has a session while the original still runs"
  exists p: Process do p > 1 & b[p].hasSession & b[1].isUp & sessionIn[0].owner = 1 end;
cover "a restored process holds the id, but may not vote"
  exists p: Process do peer[0].holder = p & isDiskOld(p) & !b[p].isVoting end;
