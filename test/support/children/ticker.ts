// Schedules a job for every other second. Whenever the job runs in this process, it prints the time
// for which that run was scheduled.

import { connect } from '../../../src/library/index.ts';

connect().schedule('tick', '*/2 * * * * *', ({ tick }) => {
  process.stdout.write(`${tick.toISOString()}\n`);
});
