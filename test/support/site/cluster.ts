// Starts the agents on a site's hosts (see index.ts), and checks the health of their cluster.

import { isIPv6 } from 'node:net';
import { expect, vi } from 'vitest';
import type { Host, Settings } from './host.ts';

/** Starts an agent on each host, and waits until they all answer on their sockets. */
export async function startAll(hosts: readonly Host[], settings?: Settings): Promise<void> {
  await Promise.all(hosts.map((host) => host.start(settings)));
}

/** Starts an agent on each host, and waits until they have formed a healthy cluster. */
export async function startCluster(hosts: readonly Host[], settings?: Settings): Promise<void> {
  await startAll(hosts, settings);
  await untilHealthy(hosts);
}

/**
 * Waits until the cluster is healthy:
 * - Each host lists exactly these hosts as alive, at the right addresses.
 * - Each host is quorate, and all voters (at least three) are renewing its lease. Gossip-only hosts
 *   have no lease, so they skip this check.
 */
export async function untilHealthy(hosts: readonly Host[]): Promise<void> {
  const expectedMembers = hosts
    .map(({ name, ip }) => `${name} ${isIPv6(ip) ? `[${ip}]` : ip}:7946`)
    .sort();
  const check = async (host: Host): Promise<void> => {
    const alive = (await host.agent.members()).filter(({ state }) => state === 'alive');
    const { state, quorum, problems } = await host.agent.status();
    const context = [host.name, ...problems.map(({ message }) => message)].join(': ');
    expect(alive.map(({ name, address }) => `${name} ${address}`).sort(), context).toEqual(
      expectedMembers,
    );
    if (state === 'gossip-only') return;
    expect(state, context).toBe('quorate');
    expect(quorum?.acking, context).toBe(Math.max(3, quorum?.voters ?? 0));
  };
  await vi.waitFor(() => Promise.all(hosts.map(check)), { timeout: 90_000, interval: 500 });
}

/**
 * Runs `fault`, and fails the test if it disturbed any of these hosts. A host is disturbed if its
 * agent fenced, restarted, exited, changed its address, or suspected another of these hosts.
 */
export async function expectUndisturbed(
  hosts: readonly Host[],
  fault: () => Promise<unknown>,
): Promise<void> {
  const countDisturbances = () =>
    hosts.map((host) => ({
      name: host.name,
      fences: host.countLogged('fenced'),
      starts: host.countLogged('starting'),
      moves: host.countLogged('address-changed'),
      suspicions: hosts.map(({ name }) => host.countLogged('member-suspect', name)),
    }));
  const before = countDisturbances();
  await fault();
  expect(countDisturbances()).toEqual(before);
  expect(hosts.filter(({ agent }) => agent.hasEnded).map(({ name }) => name)).toEqual([]);
}
