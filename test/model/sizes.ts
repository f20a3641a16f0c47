// The sizes at which we check each model. A size overrides some of the model's constants, so `{}`
// means the model as it is written. Beside each size is roughly how many states it has.

import type { Constants } from './source.ts';

interface Sizes {
  /** For .ci/run. Together, these have to reach all of the model's cover properties. */
  readonly small: readonly Constants[];
  /** For the soak tests. */
  readonly large: readonly Constants[];
  /** The size for each switch that needs another one than the first small size. */
  readonly forSwitches?: Readonly<Record<string, Constants>>;
}

/** For durations.m: enough hosts and epochs for two changes of the voters, with short durations. */
const CHANGING_VOTERS = {
  HOSTS: 3,
  VERSIONS: 3,
  EPOCHS: 3,
  LEASE_MAX: 1,
  STOP: 0,
  RESTARTS: false,
};

/** For first-start.m: there are more seeds than anchors. */
const MANY_SEEDS = { HOSTS: 6, SEEDS: 5, GIVING_UP: false };

/** For who-votes.m: a disk may be restored, but never runs twice at once. */
const RESTORES = {
  PROCESSES: 1,
  PEERS_IN_TOUCH: false,
  BOTH_OR_NEITHER: false,
  ANSWERS_ARRIVE: false,
  ENDS_ARE_NOTICED: false,
};
/** For who-votes.m: assumption 2 holds, and none of the model's further conditions does. */
const INTACT_DISKS = { ...RESTORES, RESTORES: false, WRITES_ARE_REPORTED: false };
/** For who-votes.m: two processes may run at once, each from any earlier state of the disk. */
const COPIES = { WRITES_ARE_REPORTED: false };

export const SIZES: Readonly<Record<string, Sizes>> = {
  'failover.m': {
    small: [{}], // 70,000
    large: [
      { ROUNDS: 2 }, // 1,300,000
      { LEASE: 3 }, // 330,000
    ],
    forSwitches: { HALF_IS_ENOUGH: { VOTERS: 2 } },
  },
  'voters.m': {
    small: [{}], // 370,000
    large: [
      { FAIL: 3 }, // 2,100,000
      { HOSTS: 4, EPOCHS: 3 }, // 1,400,000
    ],
  },
  'paxos.m': {
    small: [
      { VERSIONS: 1, ROUNDS: 1 }, // 110,000
      {}, // 96,000
      { ROUNDS: 1, WITH_LEASE: false }, // 320,000
      { VERSIONS: 1, ROUNDS: 2, WITH_LEASE: false }, // 260,000
    ],
    large: [
      { ROUNDS: 1 }, // 4,400,000
      { VERSIONS: 1, ROUNDS: 2 }, // 3,100,000
      { VERSIONS: 3 }, // 1,300,000
      { HOSTS: 4 }, // 1,600,000
    ],
    forSwitches: { ANNOUNCES_BEFORE_DISK: {}, NO_RECONFIG_DELAY: { VERSIONS: 3 } },
  },
  'locks.m': {
    small: [{}], // 160,000
    large: [
      { VERSIONS: 6 }, // 850,000
      { REQUESTS: 2 }, // 300,000
    ],
    forSwitches: { UNSEEN_SESSION_ENDS: { VERSIONS: 6, RESTARTS: 0 } },
  },
  'durations.m': {
    small: [
      {}, // 350,000
      CHANGING_VOTERS, // 320,000
      { ...CHANGING_VOTERS, LEASE_MAX: 2, DELAY_MAX: 0 }, // 91,000
    ],
    large: [
      { HOSTS: 3, RESTARTS: false }, // 1,700,000
      { ...CHANGING_VOTERS, STOP: 1 }, // 720,000
      { EPOCHS: 3, LEASE_MAX: 1, RESTARTS: false }, // 250,000
    ],
    forSwitches: {
      RECONFIG_IGNORES_FAILOVER_DELAY: CHANGING_VOTERS,
      PRUNED_IS_FORGOTTEN: { VERSIONS: 2, LEASE_MAX: 1, DELAY_MAX: 6, RESTARTS: false },
    },
  },
  'who-votes.m': {
    small: [
      { ...COPIES, FAIL: 1 }, // 300,000
      { ...COPIES, VERSIONS: 1 }, // 120,000
      INTACT_DISKS, // 440,000
      RESTORES, // 550,000
    ],
    large: [
      COPIES, // 1,700,000
      { ...COPIES, FAIL: 3, VERSIONS: 1 }, // 350,000
      { ...COPIES, FAIL: 1, VERSIONS: 3 }, // 2,600,000
    ],
    forSwitches: {
      NEVER_SEEN_IS_LONG_GONE: INTACT_DISKS,
      NO_WAIT_AFTER_NEW_VOTE: { ...COPIES, VERSIONS: 1 },
      OUTDATED_VOTES: RESTORES,
    },
  },
  'first-start.m': {
    small: [
      {}, // 180,000
      MANY_SEEDS, // 4,000
    ],
    large: [
      { HOSTS: 6, SEEDS: 5 }, // 460,000
      { HOSTS: 4, ATTEMPTS: 3 }, // 400,000
    ],
    forSwitches: { NO_SEED_MAJORITY: MANY_SEEDS, FOUNDERS_WITHOUT_SEEDS: MANY_SEEDS },
  },
  'recover.m': {
    small: [{}], // 510,000
    large: [
      { VERSIONS: 3, LEASE: 1, DELAY: 1 }, // 3,800,000
      { HOSTS: 5, LEASE: 1, DELAY: 1 }, // 1,800,000
    ],
  },
};
