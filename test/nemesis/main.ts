// `npm run nemesis` subjects real agents on separate hosts to random faults for a given time.

import { randomInt } from 'node:crypto';
import { join } from 'node:path';
import { choicesFlag, integerFlag, runProgram } from '../support/flags.ts';
import { netlabObstacle } from '../support/netlab/index.ts';
import { FAULTS } from './faults.ts';
import { nemesis } from './nemesis.ts';

const known = Object.keys(FAULTS);
const SEED_MAX = 2 ** 31 - 1;

const HELP = `
npm run nemesis -- [--minutes=N] [--seed=S] [--only=FAULT,…] [--history=FILE]

Starts five to seven agents, each in its own network namespace, with workers under \`quorate run\`.
It then injects random faults, printing each one as it begins. Two workers must never hold the same
lock, no host may be declared failed while a worker still runs there, and the cluster must recover
fully after every round. Requires root and nftables.

--minutes  how long to run (default: 5)
--seed     repeat the faults of an earlier run
--only     use only some of these faults: ${known.join(', ')}
--history  record every acquire and release in Jepsen's format. To check it independently:
           python3 test/nemesis/check-history.py FILE

Exits with 0 if the guarantees held, 1 on a violation (printing the seed) or if it can't run here,
and 64 on a usage error.
`;

const options = {
  minutes: { type: 'string' },
  seed: { type: 'string' },
  only: { type: 'string' },
  history: { type: 'string' },
} as const;
await runProgram('nemesis', HELP, { options }, async ({ values }) => {
  const minutes = integerFlag('minutes', values.minutes ?? '5', 1, 10_000);
  const seed = integerFlag('seed', values.seed ?? String(randomInt(SEED_MAX)), 0, SEED_MAX);
  const only = choicesFlag('only', values.only, known);
  const obstacle = netlabObstacle();
  if (obstacle !== null) {
    process.stderr.write(`nemesis: cannot run here: ${obstacle}\n`);
    return 1;
  }
  const reportFile = join('.cache', 'nemesis', `${seed}.log`);
  const print = (line: string): void => void process.stdout.write(`${line}\n`);
  const violations = await nemesis({
    seed,
    forMs: minutes * 60_000,
    only,
    print,
    reportFile,
    ...(values.history !== undefined && { historyFile: values.history }),
  }).catch((error: Error) => {
    process.stderr.write(`nemesis: aborted: ${error.stack}\n`);
    return null;
  });
  if (violations === null) return 1;
  if (violations.length === 0) return 0;
  print(`\nviolation with seed ${seed}; the timeline and all logs are in ${reportFile}`);
  print(
    `again: npm run nemesis -- --minutes=${minutes} --seed=${seed}${values.only === undefined ? '' : ` --only='${values.only}'`}`,
  );
  return 1;
});
