// Schedules a job for every other second. Each run in this process prints its scheduled time.

import { connect } from '../../../src/library/index.ts';

connect().schedule('tick', '*/2 * * * * *', ({ tick }) => {
  process.stdout.write(`${tick.toISOString()}\n`);
});
