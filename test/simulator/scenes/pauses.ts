// Scenes in which hosts go quiet without dying. A *muted* host keeps running, but the packets that
// it sends are lost. On a *paused* host, the agent is frozen as by SIGSTOP, while its workloads
// keep running. On a *suspended* host, the whole machine sleeps.

import type { Scene } from './scene.ts';
import { range, type Simulation } from './simulation.ts';

const FAULT_AT_MS = 10_000;
const HEALED_AT_MS = 40_000;
const RECOVERY_TIMEOUT_MS = 12_000;
const MINUTE_MS = 60_000;

/**
 * Returns how soon a cut-off host must be fenced (L3 in quorum/RULES.md). We allow for the lease
 * (T_lease), a late wakeup (T_lag), a clock that is 1% slow, and a small margin.
 */
function fencedWithinMs(sim: Simulation): number {
  const { leaseMs, lagMs } = sim.world.timings;
  return (leaseMs + lagMs) / 0.99 + 20;
}

export const mute: Scene = {
  name: 'mute',
  story:
    'everything that a host sends is lost; it is fenced, and everyone shows it as failed after ' +
    'T_fail',
  nodes: 5,
  nodesMin: 3,
  untilMs: 70_000,
  play(sim) {
    const mutedHost = sim.nodes - 1;
    const others = range(0, mutedHost);
    sim.startExistingCluster(sim.nodes);
    sim.injectFault(FAULT_AT_MS, HEALED_AT_MS, { kind: 'one-way', from: [mutedHost], to: others });
    sim.expect(
      FAULT_AT_MS + fencedWithinMs(sim),
      'the host whose packets are lost is fenced',
      () => (sim.host(mutedHost).isQuorate ? 'it is quorate' : null),
    );
    sim.expectMemberState(FAULT_AT_MS + sim.verdictMs, others, [mutedHost], 'failed');
    sim.expectQuorate(HEALED_AT_MS - 1, others);
    sim.expectRecovery(HEALED_AT_MS, RECOVERY_TIMEOUT_MS);
  },
};

export const asleep: Scene = {
  name: 'asleep',
  story:
    "the leader's machine is suspended for 60 s and wakes up fenced; then all wall clocks jump " +
    'by a year, to no effect',
  nodes: 3,
  untilMs: 150_000,
  play(sim) {
    const yearMs = 365 * 86_400_000;
    sim.startExistingCluster(3);
    let sleeper = 0;
    sim.at(FAULT_AT_MS, () => {
      sleeper = Math.max(0, sim.leader);
      sim.injectFault(FAULT_AT_MS, FAULT_AT_MS + MINUTE_MS, { kind: 'suspend', host: sleeper });
    });
    sim.at(FAULT_AT_MS + MINUTE_MS, () => {
      if (sim.host(sleeper).isQuorate) {
        sim.world.fail('expectation', sim.host(sleeper).name, 'is quorate when it wakes up');
      }
    });
    sim.expectRecovery(FAULT_AT_MS + MINUTE_MS, RECOVERY_TIMEOUT_MS, 100_000);
    sim.at(100_000, () => {
      for (const [index, host] of sim.world.hosts.entries()) {
        host.clock.jumpWallClock(index % 2 === 0 ? yearMs : -yearMs);
      }
      sim.forbidEvents('fenced', 'member-failed', 'voter-added');
    });
    // Allow no time for recovery, because the jump must not disturb anything.
    sim.expectRecovery(100_000, 0);
  },
};

export const woken: Scene = {
  name: 'woken',
  story:
    "a machine is suspended right after sending a heartbeat; when it wakes, the old acks don't " +
    'renew its lease',
  nodes: 3,
  untilMs: 120_000,
  play(sim) {
    sim.startExistingCluster(3);
    const host = sim.host(2);
    for (let ms = FAULT_AT_MS; ms < 100_000; ms += 9000) {
      sim.at(ms + sim.random.between(0, 1000), () => {
        // Suspend the host right after its next packet, for a little longer than a lease.
        sim.world.links.onSent = (from) => {
          if (from !== host.index) return;
          sim.world.links.onSent = null;
          const { nowMs } = sim.world;
          sim.injectFault(nowMs + 0.01, nowMs + sim.random.between(3050, 4000), {
            kind: 'suspend',
            host: 2,
          });
        };
      });
    }
    sim.expectRecovery(105_000, RECOVERY_TIMEOUT_MS);
  },
};

export const pausedVoters: Scene = {
  name: 'paused-voters',
  story:
    'all voters are paused for 4 s, and a member takes another 1.8 s to reach them; nobody ' +
    'reports it as failed',
  nodes: 4,
  untilMs: 30_000,
  play(sim) {
    const member = 3;
    const resumeAtMs = FAULT_AT_MS + 4000;
    sim.startExistingCluster(3, (index) => ({ hasVoterRole: index !== member }));
    for (const host of sim.hostsExcept(member)) {
      sim.injectFault(FAULT_AT_MS, resumeAtMs, { kind: 'pause', host });
    }
    // Isolate the member during the pause too. Otherwise its heartbeats would queue up in the
    // voters' socket buffers, and be read as soon as the voters resume.
    sim.isolate(FAULT_AT_MS, resumeAtMs + 1800, member);
    sim.forbidEvents('member-failed');
    sim.expectRecovery(resumeAtMs + 1800, RECOVERY_TIMEOUT_MS);
  },
};
