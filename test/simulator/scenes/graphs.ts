// All connection graphs of a few voters: each bit of the seed says whether one voter receives packets of another one. L1: a majority whose
// members reach each other, directly or through one other, becomes quorate, whatever the other connections are.

import type { Scene } from './scene.ts';
import { range } from './simulation.ts';

const CUT_MS = 2000;
/** The time for the end of a lease, a fence, a clone hold, and some forwarded heartbeats. */
const SETTLED_MS = 11_000;
const HELD_MS = 2000;
/** A direct packet, or one that another member forwards. */
const EDGES_MAX = 2;

export const graphs: Scene = {
  name: 'graph',
  story:
    'the bits of the seed say which voters receive packets of which others (4,096 graphs of four voters): each connected majority is quorate (L1)',
  nodes: 4,
  nodesMin: 3,
  untilMs: CUT_MS + SETTLED_MS + HELD_MS,
  play(sim) {
    const { nodes } = sim;
    const hears = edgesOf(sim.seed, nodes);
    sim.bootstrapped(nodes);
    for (const from of range(0, nodes)) {
      const to = range(0, nodes).filter((index) => index !== from && !hears(from, index));
      if (to.length > 0)
        sim.injectFault(CUT_MS, sim.untilMs + 1, { kind: 'one-way', from: [from], to });
    }
    const together = mutuallyReachable(nodes, hears).find((members) => members.length > nodes / 2);
    if (together === undefined) return;
    for (let ms = SETTLED_MS; ms < SETTLED_MS + HELD_MS; ms += 250)
      sim.expectQuorate(CUT_MS + ms, together);
  },
};

function edgesOf(graph: number, nodes: number): (from: number, to: number) => boolean {
  return (from, to) => ((graph >>> (from * (nodes - 1) + (to > from ? to - 1 : to))) & 1) === 1;
}

/** Returns the sets in which each member reaches all others within EDGES_MAX hops, using only members of the set. */
function mutuallyReachable(
  nodes: number,
  hears: (from: number, to: number) => boolean,
): number[][] {
  const found: number[][] = [];
  for (let mask = (1 << nodes) - 1; mask > 0; mask--) {
    const members = range(0, nodes).filter((index) => ((mask >>> index) & 1) === 1);
    if (members.every((from) => reached(from, members, hears).length === members.length))
      found.push(members);
  }
  return found.sort((a, b) => b.length - a.length);
}

function reached(
  from: number,
  members: readonly number[],
  hears: (from: number, to: number) => boolean,
): number[] {
  let known = [from];
  for (let edge = 0; edge < EDGES_MAX; edge++)
    known = members.filter((to) => known.includes(to) || known.some((via) => hears(via, to)));
  return known;
}
