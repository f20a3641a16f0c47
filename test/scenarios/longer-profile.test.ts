// A running cluster takes a longer profile (R1).

import { expect, test } from 'vitest';
import { PROFILE_NAMES, PROFILES } from '../../src/base/pure/timings.ts';
import type { SimulatedAgent } from '../simulator/script/cluster.ts';
import { heldTwiceMs, holdsWeb, withFailoverDelay } from '../simulator/script/failover-delay.ts';
import { timeUntil } from '../simulator/script/holders.ts';
import { quorate } from '../simulator/script/setups.ts';

const TO_WAN = { kind: 'profile', profile: 'wan' } as const;
const profileOf = ({ node }: SimulatedAgent): string => node.timings.profile;

test('every duration grows from one profile to the next', () => {
  for (const [i, name] of PROFILE_NAMES.slice(1).entries()) {
    const { profile: _, ...shorter } = PROFILES[PROFILE_NAMES[i]!];
    for (const key of Object.keys(shorter) as (keyof typeof shorter)[]) {
      expect(PROFILES[name][key]).toBeGreaterThan(shorter[key]);
    }
  }
});

test.each(['local', 'lan'] as const)(
  'sessions, tokens and drains survive a change from %s',
  (profile) => {
    const { cluster, all, n1, n2 } = withFailoverDelay(0, { count: 4, profile });
    n1.command({
      kind: 'entry',
      entry: { namespace: 'drained', name: 'n2', value: '', by: 'anna' },
    });
    cluster.pass(2000);
    const facts = () =>
      all.map((agent) => [agent.node.sessionNumber, agent.held(), agent.node.entries('drained')]);
    const before = facts();
    const change = n2.command(TO_WAN);
    cluster.pass(30_000);

    expect(change.result).toEqual({ kind: 'done' });
    expect(all.map(profileOf)).toEqual(['wan', 'wan', 'wan', 'wan']);
    expect(facts()).toEqual(before);
  },
);

test('a holder rides out a pause of 5 s right after the change', () => {
  const { cluster, n1, holder } = withFailoverDelay(0);
  const before = holder.held();
  n1.command(TO_WAN);
  cluster.pass(100);
  holder.pause();
  cluster.pass(5000);
  holder.resume();
  cluster.pass(15_000);
  expect(holder.held()).toEqual(before);
});

test('the voters wait for the longer lease of a holder that is then cut off', () => {
  const { cluster, all, n1, n2, holder, isolate } = withFailoverDelay(0);
  n1.command(TO_WAN);
  cluster.pass(100);
  isolate(holder);
  expect(heldTwiceMs(cluster, [...all], 11_000)).toBe(0);
  expect(all.some(holdsWeb)).toBe(false);
  expect(timeUntil(cluster, () => [n1, n2].some(holdsWeb), 5000)).toBeLessThan(3000);
});

test('a host that was down follows when it returns, whatever its settings say', () => {
  const { cluster, n1, n2 } = withFailoverDelay(0);
  n2.crash();
  n1.command(TO_WAN);
  cluster.pass(20_000);
  const returned = cluster.restart(n2, { profile: 'lan' });
  cluster.pass(10_000);
  expect(profileOf(returned)).toBe('wan');
  expect(quorate(returned)).toBe(true);
});

test('gossip-only hosts follow, whether they join before or after the change', () => {
  const { cluster, n1 } = withFailoverDelay(0);
  const options = { isGossipOnly: true, hasVoterRole: false };
  const early = cluster.join('early', n1, options);
  cluster.pass(3000);
  n1.command(TO_WAN);
  cluster.pass(3000);
  const late = cluster.join('late', early, options);
  cluster.pass(3000);
  expect([early, late].map(profileOf)).toEqual(['wan', 'wan']);
});

test('a minority cannot change the profile', () => {
  const { cluster, n2, isolate } = withFailoverDelay(0);
  isolate(n2);
  cluster.pass(4000);
  expect(n2.command(TO_WAN).result).toMatchObject({ code: 'not-quorate' });
});
