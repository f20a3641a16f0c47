-- `quorate voters recover`: the work of the old generation ends before that of the new one begins,
-- and tokens keep growing (R11 in RULES.md, under assumption 4).
--
-- It follows lifecycle/recover-cluster.ts, and `recoveryWaitLeftMs` in consensus/next-change.ts.
-- First the old generation changes its voters and its failover delay, while each host adopts those
-- versions late or skips them. One host, the *worker*, runs a workload all along. Then some hosts
-- are lost, and one host recovers. The other hosts are the *survivors*. From then on we count time.
--
-- Left out:
-- - Paxos and leases within one generation, which the other models check. Versions form one chain.
--   Before the recovery, we skip every wait, and assume the worst: the worker's lease is renewed at
--   the last moment. That covers every ack that a lost host or the recovering one has ever sent.
-- - Meetings (joining/other-clusters.ts). The survivors never hear of the new generation. If they
--   did, they would only stop sooner, and the new generation would only start later.
-- - Restarts. One before the recovery may lose a version that wasn't on disk, which is like never
--   having adopted it, and ends the host's session. One after the recovery begins the wait anew.
-- - The refusals while the host is quorate or fencing, or names the wrong voters. Without them, the
--   model has more histories. Every workload can be killed, and clocks are exact (durations.m).
-- - A second `recover`, and a longer profile (R1). A host that has missed the longer profile waits
--   too briefly, but under assumption 4 that only matters for lost hosts, whose work is dead too.
-- - News that is still on its way. We assume that the recovering host knows each survivor's current
--   version, and that no survivor learns of a newer one afterward. The code doesn't ensure that. It
--   only knows the version in the survivor's last packet, which is old if it hears the survivor
--   only by gossip. A decision may also arrive late, be completed by a vote that was on its way, or
--   wait for a survivor's disk. If it changed the voters or raised the delay, and the generations
--   don't meet, both run the workload (try NEWS_HAS_ARRIVED=false). Assumption 4 rules that out.
-- - Hosts that join after the recovery. They only get a session from a majority of survivors, which
--   could renew the worker's lease just as well.
-- - A wall clock that is far behind, which no assumption rules out either. Tokens only grow if the
--   newest version is at most MARGIN above the recovering host's version or its clock.

const
  HOSTS: 4;
  VERSIONS: 2; -- How many changes the old generation may decide.
  LEASE: 2;    -- T_lease, in ticks.
  STOP: 1;     -- T_lag + T_stop.
  DELAY: 2;    -- The failover delay, whenever it isn't 0.
  MARGIN: 1;   -- `VERSION_MARGIN`
  NEWS_HAS_ARRIVED: true; -- See "Left out".

  -- Each of these removes one rule, like the mutant of that name in test/simulator/mutants.ts.
  NO_RECOVERY_WAIT: false;
  RECOVERY_IGNORES_FAILOVER_DELAY: false;
  RECOVERS_BESIDE_MAJORITY: false;
  RECOVERS_WHEN_BEHIND: false;
  RECOVERS_AHEAD_OF_VOTER: false;
  RECOVERY_KEEPS_VERSION: false;

  FAIL: LEASE + STOP; -- T_fail is the least that R1 allows for exact clocks.

type
  Host: scalarset(HOSTS);
  Hosts: array [Host] of boolean;
  Version: 0..VERSIONS;
  Count: 0..HOSTS;
  Delay: 0..DELAY;

var
  chain: array [Version] of record -- The old generation's cluster states.
    voters: Hosts;
    epoch: Version;
    delay: Delay;
    longestDelay: Delay;
  end;
  newest: Version;                 -- The last one that a majority has accepted.
  version: array [Host] of Version;
  worker: Host;

  hasRecovered: boolean;
  survivors: Hosts;
  recoveredFrom: Version;          -- The version that the recovering host had.
  waitLeft: 0..FAIL + DELAY;       -- Once this is 0, the new generation may start the workload.
  isQuorate: boolean;              -- Whether the worker still has its session in the old one.
  ackAge: 0..LEASE + DELAY;        -- The ticks since the heartbeat behind the worker's lease.
  workLeft: 0..LEASE + STOP;       -- Once this is 0, the worker's workload is dead.

function countOf(some: Hosts): Count;
var count: Count;
begin
  count := 0;
  for h: Host do if some[h] then count := count + 1; end; end;
  return count;
end;

function isMajority(some: Hosts; v: Version): boolean;
var voters: Hosts;
begin
  for h: Host do voters[h] := some[h] & chain[v].voters[h]; end;
  return 2 * countOf(voters) > countOf(chain[v].voters);
end;

-- The first `voterCount` hosts vote.
ruleset voterCount: 1..HOSTS; hasDelay: boolean; w: Host do
  startstate begin
    clear chain;
    for h: Host do
      chain[0].voters[h] := countOf(chain[0].voters) < voterCount;
      version[h] := 0;
      survivors[h] := false;
    end;
    chain[0].delay := hasDelay ? DELAY : 0;
    chain[0].longestDelay := chain[0].delay;
    newest := 0;
    worker := w;
    hasRecovered := false;
    recoveredFrom := 0;
    waitLeft := 0;
    isQuorate := true;
    ackAge := 0;
    workLeft := LEASE + STOP;
  end;
end;

-- The old generation decides (R5, R7 and R13) -----------------------------------------------------

-- `Acceptor.accept` only accepts the version after the voter's own.
function canDecide(): boolean;
var current: Hosts;
begin
  for h: Host do current[h] := version[h] = newest; end;
  return !hasRecovered & newest < VERSIONS & isMajority(current, newest);
end;

procedure beginVersion();
begin
  newest := newest + 1;
  chain[newest] := chain[newest - 1];
end;

-- `applyVoterChange`. One host gains or loses its vote, except that a lone voter may add two.
ruleset x: Host; y: Host do
  rule "the voters change"
    canDecide() & (countOf(chain[newest].voters) > 1
      ? x = y
      : !chain[newest].voters[x] & !chain[newest].voters[y])
  ==> begin
    beginVersion();
    chain[newest].epoch := chain[newest].epoch + 1;
    chain[newest].voters[x] := !chain[newest - 1].voters[x];
    chain[newest].voters[y] := !chain[newest - 1].voters[y];
  end;
end;

-- `applyFailoverDelayChange`
rule "the failover delay is raised or lowered" canDecide() ==> begin
  beginVersion();
  chain[newest].delay := DELAY - chain[newest].delay;
  chain[newest].longestDelay := DELAY;
end;

-- `failoverDelayChange` waits until every session has the lower delay.
rule "the voters shorten their wait"
  canDecide() & chain[newest].longestDelay > chain[newest].delay
  & forall v: Version do version[worker] <= v & v <= newest -> chain[v].delay = 0 end
==> begin
  beginVersion();
  chain[newest].longestDelay := 0;
end;

-- Only its proposer can tell others of a version, and the proposer adopts it first.
function mayLearn(h: Host; v: Version): boolean;
begin
  if hasRecovered & !survivors[h] then return false; end;
  if hasRecovered & NEWS_HAS_ARRIVED then
    return v <= recoveredFrom | exists s: Host do survivors[s] & version[s] >= v end;
  end;
  return (version[h] = v - 1 & chain[v - 1].voters[h]) | exists s: Host do version[s] >= v end;
end;

ruleset h: Host; v: Version do
  rule "a host adopts a version" version[h] < v & v <= newest & mayLearn(h, v) ==> begin
    version[h] := v;
    if h = worker & ackAge >= LEASE + chain[v].delay then isQuorate := false; end;
  end;
end;

-- The recovery (R11) ------------------------------------------------------------------------------

-- `recoveryRefusal` on the host r, which hears exactly the hosts in `heard`.
function mayRecover(r: Host; heard: Hosts): boolean;
begin
  return (!isMajority(heard, version[r]) | RECOVERS_BESIDE_MAJORITY)
    & forall h: Host do heard[h] ->
      (version[h] <= version[r] | RECOVERS_WHEN_BEHIND)
      & (version[h] >= version[r] | !chain[version[r]].voters[h] | RECOVERS_AHEAD_OF_VOTER)
    end;
end;

-- By assumption 4, every host that r doesn't hear is down for good.
ruleset h: Host do
  rule "a host is picked to survive" !hasRecovered & !survivors[h]
  ==> begin survivors[h] := true; end;
end;

-- `recoveredClusterState`. A token is the version that assigned a lock.
ruleset r: Host do
  rule "an operator runs recover" !hasRecovered & !survivors[r] & mayRecover(r, survivors) ==>
  var wallClock: Version; firstVersion: 0..VERSIONS + MARGIN + 1;
  begin
    wallClock := newest > MARGIN ? newest - MARGIN : 0; -- As far behind as we allow.
    firstVersion := (version[r] > wallClock ? version[r] : wallClock) + MARGIN + 1;
    if RECOVERY_KEEPS_VERSION then firstVersion := version[r] + 1; end;
    assert firstVersion > newest "I3: the new generation's versions and tokens exceed the old ones";

    hasRecovered := true;
    recoveredFrom := version[r];
    isQuorate := survivors[worker]; -- Otherwise only its workload is left, until its deadline.
    waitLeft := FAIL + (RECOVERY_IGNORES_FAILOVER_DELAY ? 0 : chain[version[r]].longestDelay);
    if NO_RECOVERY_WAIT then waitLeft := 0; end;
  end;
end;

-- What is left of the old generation (R3, R4 and R13) ---------------------------------------------

-- `Replica.epochs`. A voter's ack names the epoch that the voter is in.
ruleset v: Version do
  rule "survivors renew the worker's lease"
    hasRecovered & isQuorate & v <= version[worker]
    & chain[v].epoch + 1 >= chain[version[worker]].epoch
  ==>
  var acks: Hosts;
  begin
    for h: Host do acks[h] := survivors[h] & chain[version[h]].epoch = chain[v].epoch; end;
    if isMajority(acks, v) then ackAge := 0; end;
  end;
end;

-- `leaseRemainingMs` gives a workload at most T_lease at a time.
rule "the workload renews its deadline" hasRecovered & isQuorate ==>
var leaseLeft: 0..LEASE + DELAY;
begin
  leaseLeft := LEASE + chain[version[worker]].delay - ackAge;
  workLeft := (leaseLeft < LEASE ? leaseLeft : LEASE) + STOP;
end;

rule "a tick passes" hasRecovered ==> begin
  if waitLeft > 0 then waitLeft := waitLeft - 1; end;
  if workLeft > 0 then workLeft := workLeft - 1; end;
  if isQuorate then ackAge := ackAge + 1; end;
  if ackAge >= LEASE + chain[version[worker]].delay then isQuorate := false; end;
end;

-- What must hold ----------------------------------------------------------------------------------

invariant "I5: the old generation's work is dead before the new one may decide anything"
  hasRecovered & waitLeft = 0 -> workLeft = 0;

-- The checker fails if it reaches no state like one of these.
cover "the worker lives off the failover delay after the recovery" isQuorate & ackAge >= LEASE;
cover "the recovering host has missed a change of the voters"
  hasRecovered & chain[recoveredFrom].epoch < chain[newest].epoch;
cover "the worker survives with a longer delay than the recovering host's"
  hasRecovered & isQuorate & chain[version[worker]].delay > chain[recoveredFrom].delay;
cover "the workload dies in the last tick of the wait" waitLeft = 1 & workLeft = 1;
