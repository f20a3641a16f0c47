-- The first start: new hosts form at most one cluster (R11 in RULES.md, under assumption 3).
--
-- It follows first-start/, joining/, `rejoin` in lifecycle/lifecycle.ts, and the first decision in
-- consensus/. An *attempt* is a cluster that some new host has created, whether or not it forms.
-- No rule ever has to fire, and every timeout may expire at any moment, so messages can be lost,
-- late or repeated. Runs have no bound on their length, or on the number of restarts and wipes.
--
-- Left out:
-- - Paxos itself, which failover.m checks. An attempt has one first decision, which can be made
--   at any time after the promises that it needs, even if its proposer is long gone.
-- - Other sizes of a cluster. `max-voters` is 3, so there are three founders and three anchors at
--   most. Only ATTEMPTS attempts exist at once, but any number may follow each other.
-- - How seeds are recognized (sentences 1 and 2 of R11). All hosts have the same `join`, also those
--   that are added later. Each entry is the address of a different host, and every host may vote.
-- - The values of ids. We assume that no two ids or cluster hashes are equal. A host gets a new id
--   whenever it starts without a cluster (`decideIdentity`), so we only record which attempts name
--   its current id.
-- - Reasons to wait: taking turns, hearing of a cluster, having left for a formed cluster, the vote
--   check (R6), and waiting for all founders to join before asking for promises. Ignoring them
--   only adds histories. For the same reason, we don't check that a cluster ever forms.
-- - The time that it takes to write a promise or to enter a cluster. No packet tells of either
--   before it is on disk, so one that a crash undoes might as well not have happened.
-- - Deltas. A founder adopts one before writing it, unlike the snapshot that we model. Meanwhile it
--   can only do what it could do after the write, and a crash puts it back to before the delta.
-- - Everything that a formed cluster does, including `leave`. `recover` is left out too, although
--   it is accepted in an attempt that never formed. Assumption 4 then rules out any other founder.
-- - The time between the moment that `newAtOneMoment` finds and the creation of the cluster. The
--   model creates the attempt at that moment, and its creator may enter it at any later time.

const
  HOSTS: 5;
  SEEDS: 3;
  ATTEMPTS: 2;
  GIVING_UP: true; -- Whether attempts can fail. Without that, more hosts can be checked.

  -- Each of these removes one rule, like the mutant of that name in test/simulator/mutants.ts.
  NO_SEED_MAJORITY: false;
  FOUNDERS_WITHOUT_SEEDS: false;
  BEGINS_INCOMPLETE: false;
  FORMS_WITHOUT_PROMISES: false;
  FOUNDER_WALKS_AWAY: false;
  PROMISE_LOST_IN_SNAPSHOT: false;
  PROMISES_WHILE_LEAVING: false;

  FOUNDERS: 3;
  MAJORITY: 2;
  ANCHORS: SEEDS < 3 ? SEEDS : 3; -- `anchorsOf`

type
  Host: scalarset(HOSTS);
  Attempt: scalarset(ATTEMPTS);
  Count: 0..HOSTS;

var
  host: array [Host] of record
    kind: enum { anchor, otherSeed, noSeed };
    cluster: Attempt;     -- On disk. It is undefined while the host is new.
    hasPromised: boolean; -- On disk.
    decision: enum { unknown, beingWritten, adopted }; -- Its copy of the first decision.
    departure: enum { staying, leaving, disowning }; -- In memory.
  end;
  attempt: array [Attempt] of record
    outcome: enum { unused, undecided, formed, dissolved };
    invites: array [Host] of boolean; -- The new hosts whose current id is among the founders.
    promises: 0..FOUNDERS;            -- How many founders have sent a promise, while undecided.
    isDisowned: boolean;              -- A former founder says so when it asks to join.
  end;

function isNew(h: Host): boolean;
begin return isundefined(host[h].cluster); end;

function isIn(h: Host; a: Attempt): boolean;
begin return !isNew(h) & host[h].cluster = a; end;

function isInFormedCluster(h: Host): boolean;
begin return !isNew(h) & attempt[host[h].cluster].outcome = formed; end;

-- `LocalNode.isForming`
function isForming(h: Host): boolean;
begin return !isNew(h) & host[h].decision != adopted; end;

-- Removes the attempts that nobody is in and nobody can enter, to make room for further ones.
procedure removeDeadAttempts();
begin
  for a: Attempt do
    if attempt[a].outcome != formed
      & !exists h: Host do isIn(h, a) | attempt[a].invites[h] end
    then clear attempt[a]; end;
  end;
end;

-- Call this when a host's id is replaced, or is bound to a cluster: an id enters only one.
procedure dropInvitations(h: Host);
begin
  for a: Attempt do attempt[a].invites[h] := false; end;
  removeDeadAttempts();
end;

procedure startAsNewHost(h: Host);
begin
  undefine host[h].cluster;
  host[h].hasPromised := false;
  host[h].decision := unknown;
  host[h].departure := staying;
  dropInvitations(h);
end;

startstate
var count: Count;
begin
  clear attempt;
  count := 0;
  for h: Host do
    count := count + 1;
    host[h].kind := count <= ANCHORS ? anchor : (count <= SEEDS ? otherSeed : noSeed);
    startAsNewHost(h);
  end;
end;

-- Before there is a cluster (sentences 3 and 4) ---------------------------------------------------

-- `newAtOneMoment`. The founders y and z count even if they only seem new.
function areMostSeedsNew(y: Host; z: Host): boolean;
var count: Count;
begin
  count := 0;
  for h: Host do
    if host[h].kind != noSeed & (isNew(h) | h = y | h = z) then count := count + 1; end;
  end;
  return 2 * count > SEEDS;
end;

function anchorCount(h: Host): 0..1;
begin return host[h].kind = anchor ? 1 : 0; end;

-- `newHostVerdict`. Gossip is stale, so x may pick a founder that has entered a cluster since. Such
-- a founder never comes. Nor does one that x knows by an earlier id, which needs no special case.
ruleset a: Attempt; x: Host; y: Host; z: Host do
  rule "x creates a cluster with y and z"
    attempt[a].outcome = unused & isNew(x) & x != y & y != z & z != x
    & (2 * (anchorCount(x) + anchorCount(y) + anchorCount(z)) > ANCHORS | FOUNDERS_WITHOUT_SEEDS)
    & (areMostSeedsNew(y, z) | NO_SEED_MAJORITY)
  ==> begin
    attempt[a].outcome := undecided;
    attempt[a].invites[x] := true;
    attempt[a].invites[y] := isNew(y);
    attempt[a].invites[z] := isNew(z);
  end;
end;

-- `ClusterFinder.onAnswer`. A founder's welcome may be older than the first decision.
ruleset a: Attempt; h: Host do
  rule "a founder enters its cluster" attempt[a].invites[h] ==> begin
    host[h].cluster := a;
    dropInvitations(h);
  end;

  rule "a host joins a cluster that has formed" isNew(h) & attempt[a].outcome = formed ==> begin
    host[h].cluster := a;
    host[h].decision := adopted;
    dropInvitations(h);
  end;
end;

-- The first decision (sentence 5) -----------------------------------------------------------------

-- `Paxos.#onPrepare`
ruleset a: Attempt; h: Host do
  rule "a founder promises"
    isIn(h, a) & host[h].decision = unknown & !host[h].hasPromised
    & (host[h].departure = staying | PROMISES_WHILE_LEAVING)
  ==> begin
    host[h].hasPromised := true;
    if attempt[a].outcome = undecided then attempt[a].promises := attempt[a].promises + 1; end;
  end;
end;

function haveAllJoined(a: Attempt): boolean;
var count: Count;
begin
  count := 0;
  for h: Host do if isIn(h, a) then count := count + 1; end; end;
  return count = FOUNDERS;
end;

-- `founderVerdict` and `chooseChange`. Paxos itself only needs promises from a majority.
ruleset a: Attempt do alias t: attempt[a] do
  rule "the cluster forms"
    t.outcome = undecided & t.promises >= MAJORITY
    & (t.promises = FOUNDERS | BEGINS_INCOMPLETE | (FORMS_WITHOUT_PROMISES & haveAllJoined(a)))
  ==> begin t.outcome := formed; t.promises := 0; end;

  rule "the cluster is dissolved" GIVING_UP & t.outcome = undecided & t.promises >= MAJORITY
  ==> begin t.outcome := dissolved; t.promises := 0; end;
end; end;

-- `Replica.receiveSnapshot`. The state file only holds promises for the version after its own.
ruleset h: Host do alias me: host[h] do
  rule "a founder receives the decision"
    GIVING_UP & !isNew(h) & me.decision = unknown & attempt[me.cluster].outcome != undecided
  ==> begin me.decision := beingWritten; end;

  rule "the decision reaches the disk" me.decision = beingWritten ==> begin
    me.decision := adopted;
    me.hasPromised := false;
  end;
end; end;

-- Giving up (sentences 6 to 8) --------------------------------------------------------------------

-- `Acceptor.hasPromised`
function knowsOfPromise(h: Host): boolean;
begin
  return host[h].hasPromised & !(PROMISE_LOST_IN_SNAPSHOT & host[h].decision = beingWritten);
end;

-- `mayDisown`, for a host that is in a cluster.
function mayDisown(h: Host): boolean;
begin
  alias t: attempt[host[h].cluster] do
    return isForming(h) ? !knowsOfPromise(h) | t.isDisowned : t.outcome = dissolved;
  end;
end;

ruleset h: Host do alias me: host[h] do
  -- `founderVerdict` gives up in just the cases in which `mayDisown` holds, once a founder is
  -- overdue. `whichContinues` adds one: a founder that has promised meets a working cluster. That
  -- cluster has formed, because a lease needs a session (`baseLeaseLeftMs` in lifecycle.ts).
  rule "a founder begins to leave"
    GIVING_UP & !isNew(h) & me.departure = staying
    & (mayDisown(h) | (isForming(h) & FOUNDER_WALKS_AWAY)
      | exists a: Attempt do a != me.cluster & attempt[a].outcome = formed end)
  ==> begin me.departure := mayDisown(h) ? disowning : leaving; end;

  -- `Lifecycle.#changeCluster`
  rule "a founder erases its cluster" me.departure != staying ==> begin
    assert attempt[me.cluster].outcome != formed "no host abandons a cluster that has formed";
    if me.departure = disowning then attempt[me.cluster].isDisowned := true; end;
    startAsNewHost(h);
  end;

  rule "an agent restarts" GIVING_UP ==> begin
    me.departure := staying;
    if me.decision = beingWritten then me.decision := unknown; end;
    dropInvitations(h);
  end;
end; end;

-- Wiping (assumption 3) ---------------------------------------------------------------------------

function areMostSeedsIntactWithout(wiped: Host): boolean;
var count: Count;
begin
  count := 0;
  for h: Host do
    if h != wiped & host[h].kind != noSeed & isInFormedCluster(h) then count := count + 1; end;
  end;
  return 2 * count > SEEDS;
end;

ruleset h: Host do
  rule "an operator wipes a host" !isNew(h) & (host[h].kind = noSeed | areMostSeedsIntactWithout(h))
  ==> begin startAsNewHost(h); end;
end;

-- What must hold ----------------------------------------------------------------------------------

invariant "R11: at most one cluster forms"
  forall a: Attempt do forall b: Attempt do
    attempt[a].outcome = formed & attempt[b].outcome = formed -> a = b
  end end;

invariant "R11: a cluster that is disowned never forms"
  forall a: Attempt do attempt[a].isDisowned -> attempt[a].outcome != formed end;

-- The checker fails if it reaches no state like one of these.
cover "a cluster forms while a founder of another has promised"
  exists a: Attempt do exists h: Host do
    attempt[a].outcome = formed & host[h].hasPromised & !isIn(h, a)
  end end;
cover "a founder that has promised is freed because its cluster is disowned"
  exists h: Host do host[h].hasPromised & isForming(h) & host[h].departure = disowning end;
cover "a founder leaves a dissolved cluster"
  exists h: Host do !isForming(h) & host[h].departure = disowning end;
cover "most anchors are new, although a cluster has formed"
  exists x: Host do exists y: Host do exists z: Host do
    x != y & host[x].kind = anchor & host[y].kind = anchor & isNew(x) & isNew(y)
    & isInFormedCluster(z)
  end end end;
