// Stories in which a named lock is requested, released or moved while something else is going on.
// story.ts explains the fields.

import { nameOf, range, type Simulation } from '../scenes/index.ts';
import { commandAct, powerLossAct, READY_MS, type Story } from './story.ts';

const LOCK_A = { lock: 'a', slots: 1, priority: 0 } as const;

export const twoRequests: Story = {
  name: 'two-requests',
  story: 'two hosts request a free lock at the same moment; exactly one gets it',
  nodes: 3,
  acts: (sim) =>
    [0, 1].map((host) => ({
      host,
      what: 'requests the lock',
      happen: () => void sim.host(host).requestLock(LOCK_A),
    })),
  checkEnding: checkOneHolder,
};

export const givenUp: Story = {
  name: 'given-up',
  story: 'a client withdraws while its lock is being assigned; the next host to ask gets it',
  nodes: 3,
  isRace: true,
  prepare: (sim) => {
    sim.startExistingCluster(3);
    sim.at(READY_MS + 1, () =>
      commandAct(sim, 0, { kind: 'request-lock', number: 1, ...LOCK_A }).happen(),
    );
  },
  acts: (sim) => [
    commandAct(sim, 0, { kind: 'release-lock', number: 1, goesLast: false }),
    { host: 1, what: 'requests the lock', happen: () => void sim.host(1).requestLock(LOCK_A) },
  ],
  checkEnding: checkOneHolder,
};

export const releasedAndMoved: Story = {
  name: 'released-and-moved',
  story:
    "a lock's command exits while an operator is moving the lock; exactly one host ends up with " +
    'it',
  nodes: 3,
  prepare: (sim) => requestInTurn(sim, 3),
  acts: (sim) => {
    const holder = Math.max(0, holderIndices(sim)[0] ?? 0);
    const [other, next] = sim.hostsExcept(holder);
    const finish = (): void => sim.host(holder).lockClients[0]?.finishCommand();
    return [
      { host: holder, what: 'finishes its command', happen: finish },
      commandAct(sim, other!, { kind: 'yield', lock: 'a', to: nameOf(next!) }),
    ];
  },
  checkEnding: checkOneHolder,
};

export const holderLeaves: Story = {
  name: 'holder-leaves',
  story: "a lock's holder leaves while another voter loses power; a waiting host gets the lock",
  nodes: 4,
  prepare: (sim) => requestInTurn(sim, 3),
  acts: (sim) => [commandAct(sim, 0, { kind: 'leave' }), powerLossAct(sim, 3)],
  checkEnding: checkOneHolder,
};

export const removedHolder: Story = {
  name: 'removed-holder',
  story:
    "a lock's holder loses its vote just as its command exits; exactly one host ends up with " +
    'the lock',
  nodes: 4,
  prepare: (sim) => requestInTurn(sim, 2),
  acts: (sim) => [
    commandAct(sim, 2, { kind: 'voters', remove: nameOf(0) }),
    {
      host: 0,
      what: 'finishes its command',
      happen: () => sim.host(0).lockClients[0]?.finishCommand(),
    },
  ],
  checkEnding: checkOneHolder,
};

/**
 * Starts the cluster, and has the first `count` hosts request the lock in turn, so that one holds
 * it and the rest wait.
 */
function requestInTurn(sim: Simulation, count: number): void {
  sim.startExistingCluster(sim.nodes);
  for (const index of range(0, count)) {
    sim.at(2000 + 1000 * index, () => void sim.host(index).requestLock(LOCK_A));
  }
}

/** Returns the indices of the hosts that are running a command under the lock. */
function holderIndices(sim: Simulation): readonly number[] {
  return sim.world.hosts
    .filter(({ children }) => children.some(({ heldLock }) => heldLock?.lock === LOCK_A.lock))
    .map(({ index }) => index);
}

function checkOneHolder(sim: Simulation): string | null {
  const { length } = holderIndices(sim);
  return length === 1 ? null : `the command is running on ${length} hosts`;
}
