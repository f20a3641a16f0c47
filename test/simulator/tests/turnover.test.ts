// An autoscaler starts hosts under ever new names and addresses, and never runs `quorate leave`.
//
// @module-tag slow

import { beforeAll, describe, expect, test } from 'vitest';
import { UNLISTED_SESSIONS_MAX } from '../../../src/quorum/consensus/failed-hosts.ts';
import type { Node } from '../../../src/quorum/index.ts';
import { reachableFrom } from '../../support/reachable.ts';
import type { Host, LaunchOptions } from '../world/host.ts';
import { seedOf, World } from '../world/world.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;

describe('after a day of turnover', () => {
  // The slowest profile gets through a day with the fewest packets.
  const world = new World({
    seed: 1,
    profile: 'wan',
    hasWorkloads: false,
    rules: 'few',
    pollMs: MINUTE_MS,
  });
  const crashed: Host[] = [];
  const alerts: string[] = [];
  const fenced: string[] = [];
  /** The only agent that runs all day. */
  let veteran: Node;

  function add(role: Partial<LaunchOptions>): Host {
    const seeds = [seedOf('host-0')];
    return world.addHost({ name: `host-${world.hosts.length}`, isFounder: false, seeds, ...role });
  }

  function pass(ms: number): void {
    world.run(world.nowMs + ms);
    expect(world.violation).toBeNull();
  }

  function end(host: Host): void {
    if (host.index % 7 !== 3) return void host.command({ kind: 'stop' });
    crashed.push(host);
    host.crash();
  }

  /** A member and a gossip-only member come and go, and then ten minutes pass. */
  function passWithVisitors(): void {
    const visitors = [false, true].map((isGossipOnly) =>
      add({ hasVoterRole: false, isGossipOnly }),
    );
    for (const host of visitors) host.start();
    pass(20_000);
    for (const host of visitors) end(host);
    pass(10 * MINUTE_MS);
  }

  /** A host is listed for a day if it failed, and otherwise for an hour. */
  function mayBeListed(host: Host): boolean {
    const hours = crashed.includes(host) && !host.launch.isGossipOnly ? 24 : 1;
    return (
      world.nowMs - (host.identity.goneSinceMs ?? world.nowMs) < hours * HOUR_MS + 2 * MINUTE_MS
    );
  }

  const namesOf = (hosts: readonly { name: string }[]): string[] =>
    hosts.map(({ name }) => name).sort();

  beforeAll(() => {
    world.isSupervised = false;
    world.maxVoters = 3;
    world.watcher = {
      onEvent: (host, event) => {
        if (event.type === 'fenced') fenced.push(host.name);
        if (host.index !== 0 || !('address' in event)) return;
        if (event.type === (event.isGossipOnly ? 'member-suspect' : 'member-failed')) {
          alerts.push(event.member);
        }
      },
    };
    world.bootstrapTogether([add({}), add({}), add({})]);
    for (const host of world.hosts) host.start();
    pass(MINUTE_MS);
    veteran = world.hosts[0]!.process!.node;

    const voters = world.hosts.slice(1);
    while (world.nowMs < 2 * HOUR_MS) {
      end(voters.shift()!);
      passWithVisitors();
      const successor = add({});
      successor.start();
      voters.push(successor);
      pass(MINUTE_MS);
      expect(namesOf(veteran.clusterState!.voters)).toEqual(namesOf([veteran, ...voters]));
    }
    // Three voters would need minutes of CPU for a day of heartbeats, so one carries on alone.
    for (const voter of voters) {
      voter.command({ kind: 'voters', remove: voter.name });
      pass(20_000);
      end(voter);
      pass(MINUTE_MS);
    }
    while (world.nowMs < 25.5 * HOUR_MS) passWithVisitors();
  }, 1_800_000);

  test('nobody has lost a lease', () => {
    expect(fenced).toEqual([]);
  });

  test('every crash has been reported once', () => {
    expect(alerts.toSorted()).toEqual(namesOf(crashed));
  });

  test('the list only has recent hosts, and the cluster state a fixed number more', () => {
    const { clock, disk } = world.hosts[0]!;
    const recent = namesOf(world.hosts.filter(mayBeListed));
    const isOld = ({ name }: { name: string }): boolean => !recent.includes(name);
    expect(namesOf(veteran.members(clock.nowMs()).filter(isOld))).toEqual([]);
    expect(disk.durable!.clusterState!.sessions.filter(isOld).length).toBeLessThanOrEqual(
      UNLISTED_SESSIONS_MAX,
    );
  });

  test('no collection in memory has grown with the number of hosts that are gone', () => {
    const sizeMax = world.hosts.filter(mayBeListed).length + UNLISTED_SESSIONS_MAX;
    const limits: Record<string, number> = {
      'AckTracker.#sentHeartbeats': 256,
      'RateLimit.#askedAt': 1024,
      'Backoff.#attempts': 4096,
      'ForgottenMembers.#counters': 4096,
    };
    const large = [...reachableFrom(veteran)]
      .map(([value, place]) => {
        const isCollection = value instanceof Map || value instanceof Set || Array.isArray(value);
        const size = isCollection ? [...value].length : 0;
        return size > (limits[place] ?? sizeMax) ? `${place} has ${size} entries` : null;
      })
      .filter((entry) => entry !== null);

    expect(large).toEqual([]);
  });

  test('nothing in memory refers to the first hosts', () => {
    const memory = reachableFrom(veteran);
    const placesOf = ({ name, address, identity }: Host): string[] =>
      [name, address, identity.id]
        .map((key) => memory.get(key))
        .filter((value) => value !== undefined);
    expect(placesOf(world.hosts.at(-1)!)).toHaveLength(3);
    // The founders are left out, since they are in the options that the agent started with.
    expect([...new Set(world.hosts.slice(3, 12).flatMap(placesOf))]).toEqual([]);
  });
});
