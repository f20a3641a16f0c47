// Runs as a user that may not hold locks: prints what it can do, and the codes of its errors.

import { connect } from '../../../src/client/index.ts';
import { runCoordinator } from '../../../src/client/node-cron.ts';

const cluster = connect({ socketPath: process.argv[2]! });
const tried = [
  async () => (await cluster.members()).self,
  async () => cluster.schedule('clean-up', '30 3 * * *', () => {}),
  () => cluster.locks.hold('clean-up', () => {}),
  () => cluster.locks.request('clean-up', () => {}),
  () => new Promise((_, reject) => process.once('unhandledRejection', reject) && runCoordinator(cluster)),
];
for (const one of tried) process.stdout.write(`${await one().catch(({ code }) => code)} `);
