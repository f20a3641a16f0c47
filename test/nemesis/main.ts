// `npm run nemesis`: runs real agents on separate hosts with random faults, for a given time.

import { randomInt } from 'node:crypto';
import { join } from 'node:path';
import { chosen, program, whole } from '../support/flags.ts';
import { netlabObstacle } from '../support/netlab/index.ts';
import { FAULTS } from './faults.ts';
import { nemesis } from './nemesis.ts';

const known = Object.keys(FAULTS);
const SEED_MAX = 2 ** 31 - 1;

const HELP = `
npm run nemesis -- [--minutes=N] [--seed=S] [--only=FAULT,…] [--history=FILE]

Starts five to seven agents on hosts of their own (network namespaces), with workers under \`quorate run\`, and lets faults come upon them by
chance. It prints each as it comes. At no instant may two leaders' workers run, or a host be called failed while something runs there; after
each round of faults all must be whole again. It needs root and nftables.

--minutes  how long; 5 if you do not say
--seed     the same faults as last time
--only     these faults: ${known.join(', ')}
--history  writes which process got and released which lock, in the format of Jepsen. To check it without code of quorate:
           python3 test/nemesis/check-history.py FILE

Exit 0 when all held, 1 at a violation, with the seed, or when nothing could be tried here; 64 for usage.
`;

const options = {
  minutes: { type: 'string' },
  seed: { type: 'string' },
  only: { type: 'string' },
  history: { type: 'string' },
} as const;
await program('nemesis', HELP, { options }, async ({ values }) => {
  const minutes = whole('minutes', values.minutes ?? '5', 1, 10_000);
  const seed = whole('seed', values.seed ?? String(randomInt(SEED_MAX)), 0, SEED_MAX);
  const only = chosen('only', values.only, known);
  const obstacle = netlabObstacle();
  if (obstacle !== null) {
    process.stderr.write(`nemesis: nothing can be tried here: ${obstacle}\n`);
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
    process.stderr.write(`nemesis: it could not go on: ${error.stack}\n`);
    return null;
  });
  if (violations === null) return 1;
  if (violations.length === 0) return 0;
  print(`\nviolated with seed ${seed}; what happened, and all logs: ${reportFile}`);
  print(
    `again: npm run nemesis -- --minutes=${minutes} --seed=${seed}${values.only === undefined ? '' : ` --only='${values.only}'`}`,
  );
  return 1;
});
