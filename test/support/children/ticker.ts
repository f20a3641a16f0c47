// Schedules a job for every other second, and prints the scheduled time whenever it runs here.

import { connect } from '../../../src/library/index.ts';

connect().schedule('tick', '*/2 * * * * *', ({ tick }) => {
  process.stdout.write(`${tick.toISOString()}\n`);
});
