// Enumerates every way in which a few voters can be connected: each bit of the run's seed says
// whether one voter hears another.
//
// If the members of a majority can reach each other, directly or through one relay, they must end
// up quorate, whatever the other links do (L1 in src/quorum/RULES.md).

import type { Scene } from './scene.ts';
import { range } from './simulation.ts';

const LINKS_FAIL_AT_MS = 2000;
/**
 * How long the majority has to become quorate after the links fail. In this time, a voter can lose
 * its lease, fence itself, wait until it may vote again (R6), and ask for a lease a few times
 * through a relay.
 */
const SETTLE_WITHIN_MS = 11_000;
/** How long the majority then has to stay quorate. */
const STAY_QUORATE_MS = 2000;
/** A packet travels directly or through one relay. */
const HOPS_MAX = 2;

export const graphs: Scene = {
  name: 'graph',
  story:
    "the seed's bits say which voters hear which (4,096 graphs for four voters); every " +
    'connected majority is quorate (L1)',
  nodes: 4,
  nodesMin: 3,
  untilMs: LINKS_FAIL_AT_MS + SETTLE_WITHIN_MS + STAY_QUORATE_MS,
  play(sim) {
    const { nodes } = sim;
    const hasLink = linksOf(sim.seed, nodes);
    sim.startExistingCluster(nodes);
    for (const from of range(0, nodes)) {
      const to = range(0, nodes).filter((index) => index !== from && !hasLink(from, index));
      if (to.length > 0) {
        sim.injectFault(LINKS_FAIL_AT_MS, sim.untilMs + 1, { kind: 'one-way', from: [from], to });
      }
    }
    const majority = connectedSets(nodes, hasLink).find((members) => members.length > nodes / 2);
    if (majority === undefined) return;
    for (let ms = SETTLE_WITHIN_MS; ms < SETTLE_WITHIN_MS + STAY_QUORATE_MS; ms += 250) {
      sim.expectQuorate(LINKS_FAIL_AT_MS + ms, majority);
    }
  },
};

/**
 * Returns a function that says whether one host's packets reach another. With three hosts, bits 0
 * to 5 of `graph` are the links 0→1, 0→2, 1→0, 1→2, 2→0 and 2→1.
 */
function linksOf(graph: number, hostCount: number): (from: number, to: number) => boolean {
  return (from, to) => ((graph >>> (from * (hostCount - 1) + (to > from ? to - 1 : to))) & 1) === 1;
}

/**
 * Returns every set of hosts whose members all reach each other in HOPS_MAX hops without leaving
 * the set. The largest sets come first.
 */
function connectedSets(
  hostCount: number,
  hasLink: (from: number, to: number) => boolean,
): number[][] {
  const sets: number[][] = [];
  for (let mask = (1 << hostCount) - 1; mask > 0; mask--) {
    const members = range(0, hostCount).filter((index) => ((mask >>> index) & 1) === 1);
    if (members.every((from) => reachableFrom(from, members, hasLink).length === members.length)) {
      sets.push(members);
    }
  }
  return sets.sort((a, b) => b.length - a.length);
}

/**
 * Returns those of the `members` that `from` reaches in at most HOPS_MAX hops, including `from`
 * itself.
 */
function reachableFrom(
  from: number,
  members: readonly number[],
  hasLink: (from: number, to: number) => boolean,
): number[] {
  let reachable = [from];
  for (let hop = 0; hop < HOPS_MAX; hop++) {
    reachable = members.filter(
      (to) => reachable.includes(to) || reachable.some((via) => hasLink(via, to)),
    );
  }
  return reachable;
}
