// Stories about named locks.

import { nameOf, range, type Simulation } from '../scenes/index.ts';
import { command, powerLoss, READY_MS, type Story } from './story.ts';

const A = { lock: 'a', slots: 1, priority: 0 } as const;

export const twoRequests: Story = {
  name: 'two-requests',
  story: 'two hosts request a free lock at the same moment, and one of them holds it',
  nodes: 3,
  acts: (sim) =>
    [0, 1].map((host) => ({
      host,
      what: 'requests the lock',
      happen: () => void sim.host(host).requestLock(A),
    })),
  ending: heldOnce,
};

export const givenUp: Story = {
  name: 'given-up',
  story:
    'a client gives up a lock while it is being assigned, and the host that requests it next holds it',
  nodes: 3,
  isRace: true,
  prepare: (sim) => {
    sim.bootstrapped(3);
    sim.at(READY_MS + 1, () => command(sim, 0, { kind: 'request-lock', number: 1, ...A }).happen());
  },
  acts: (sim) => [
    command(sim, 0, { kind: 'release-lock', number: 1, isLast: false }),
    { host: 1, what: 'requests the lock', happen: () => void sim.host(1).requestLock(A) },
  ],
  ending: heldOnce,
};

export const releasedAndMoved: Story = {
  name: 'released-and-moved',
  story:
    'the work under a lock ends while an operator moves the lock to another host, and one host holds it afterwards',
  nodes: 3,
  prepare: (sim) => requestedInTurn(sim, 3),
  acts: (sim) => {
    const holder = Math.max(0, holders(sim)[0] ?? 0);
    const [other, next] = sim.others(holder);
    const finish = (): void => sim.host(holder).lockClients[0]?.finish();
    return [
      { host: holder, what: 'ends what ran under the lock', happen: finish },
      command(sim, other!, { kind: 'yield', lock: 'a', to: nameOf(next!) }),
    ];
  },
  ending: heldOnce,
};

export const holderLeaves: Story = {
  name: 'holder-leaves',
  story:
    'the host that holds a lock leaves while another voter loses its power, and a host that waits gets the lock',
  nodes: 4,
  prepare: (sim) => requestedInTurn(sim, 3),
  acts: (sim) => [command(sim, 0, { kind: 'leave' }), powerLoss(sim, 3)],
  ending: heldOnce,
};

export const removedHolder: Story = {
  name: 'removed-holder',
  story:
    'a voter that holds a lock loses its vote while its work ends, and one host holds the lock afterwards',
  nodes: 4,
  prepare: (sim) => requestedInTurn(sim, 2),
  acts: (sim) => [
    command(sim, 2, { kind: 'voters', remove: nameOf(0) }),
    {
      host: 0,
      what: 'ends what ran under the lock',
      happen: () => sim.host(0).lockClients[0]?.finish(),
    },
  ],
  ending: heldOnce,
};

/** The first host holds the lock, and the next ones wait for it. */
function requestedInTurn(sim: Simulation, count: number): void {
  sim.bootstrapped(sim.nodes);
  for (const index of range(0, count))
    sim.at(2000 + 1000 * index, () => void sim.host(index).requestLock(A));
}

/** The hosts on which something runs under the lock. */
function holders(sim: Simulation): readonly number[] {
  return sim.world.hosts.flatMap(({ index, children }) =>
    children.some(({ place }) => place?.lock === A.lock) ? [index] : [],
  );
}

function heldOnce(sim: Simulation): string | null {
  const { length } = holders(sim);
  return length === 1 ? null : `something runs under the lock on ${length} hosts`;
}
